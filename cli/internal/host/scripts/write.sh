# Replaces a file with the input. It belongs to the owner of its directory, who could replace it anyway.
# Arguments: its path; its size, by which a lost connection is noticed; optionally the SHA-256 that the present file
# must have, unless it equals the input.
mkdir -p "${1%/*}"
# shellcheck disable=SC2016 # for the inner shell
runuser -u "$(stat -Lc %U "${1%/*}")" -- sh -ec '
	new=$(mktemp "$1.XXXXXX")
	trap "rm -f $new" EXIT
	cat >"$new"
	[ "$(wc -c <"$new")" -eq "$2" ]
	sync "$new"
	if [ $# -gt 2 ] && [ -f "$1" ] && [ "$(sha256sum <"$1")" != "$3  -" ] && [ "$(sha256sum <"$1")" != "$(sha256sum <"$new")" ]; then
		echo "another run has changed $1" >&2
		exit 1
	fi
	mv -T "$new" "$1"' sh "$@"
