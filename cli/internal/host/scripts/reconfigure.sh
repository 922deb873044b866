# Stops a unit and edits its configuration file, unless the process would not start with the result. A running
# process could overwrite the edit.
# Arguments: the unit; its binary; the file; a pattern of the directives to delete; the lines to add.
# It prints the lines that it deletes.
rejection=$(would_start "$2" "$3" "$4" "$5") || fail "the file was kept, because the process would not start with $rejection"
systemctl stop "$1"
systemctl reset-failed "$1" 2>/dev/null || true
as_service sed -En "s/^($4) /deleted &/p" "$3"
# shellcheck disable=SC2016 # for the inner shell
as_service sh -ec '
	umask 077
	{ grep -Ev "^($2) " "$1"; printf %s "$3"; } >"$1.new"
	sync "$1.new"
	mv "$1.new" "$1"' sh "$3" "$4" "$5"
