# Reports what a retention policy would delete.
# Arguments: the binary; the name of the installed backup; the arguments of vedette backup prune.
binary=$1 dir=/etc/vedette-backup/$2
shift 2
[ ! -e "$dir/secrets/s3-credentials" ] || export AWS_SHARED_CREDENTIALS_FILE="$dir/secrets/s3-credentials"
[ ! -e "$dir/tls/s3-ca.crt" ] || export AWS_CA_BUNDLE="$dir/tls/s3-ca.crt"
case $1 in
/*) [ -d "$1" ] || exec echo "{}" ;;
esac
exec "$binary" backup prune --dry-run --json "$@"
