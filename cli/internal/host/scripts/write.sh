# Replaces a file with the input. It belongs to the owner of its directory, who could replace it anyway.
# Arguments: its path; its size, by which a lost connection is noticed.
mkdir -p "${1%/*}"
# shellcheck disable=SC2016 # for the inner shell
runuser -u "$(stat -Lc %U "${1%/*}")" -- sh -ec '
	new=$(mktemp "$1.XXXXXX")
	trap "rm -f $new" EXIT
	cat >"$new"
	[ "$(wc -c <"$new")" -eq "$2" ]
	sync "$new"
	mv -T "$new" "$1"' sh "$1" "$2"
