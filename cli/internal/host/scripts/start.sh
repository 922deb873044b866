# Enables and starts the units in its arguments. It does not wait, because a unit that fails is restarted indefinitely.
systemctl enable --quiet "$@"
systemctl start --no-block "$@"
