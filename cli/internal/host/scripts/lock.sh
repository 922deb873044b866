# Holds a lock until the input ends, or has been silent for a minute, as after a lost connection.
# Arguments: the file; the holder. One machine may have two names, so a holder does not exclude itself.
umask 077
exec 9>>"$1"
if flock -w 2 9; then
	printf '%s\n' "$2" >"$1"
elif [ "$(cat "$1")" != "$2" ]; then
	echo "holder $(cat "$1")"
	exit
fi
echo locked
while timeout 60 sh -c 'read -r line'; do :; done
