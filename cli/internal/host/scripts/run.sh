# Runs its arguments, with the locale and the umask of the other scripts.
exec "$@"
