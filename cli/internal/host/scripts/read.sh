# Prints "missing", or "contents" and a file.
# Arguments: its path; the most bytes to print, or 0 for all.
[ -f "$1" ] || exec echo missing
exec <"$1"
echo contents
[ "$2" -gt 0 ] || exec cat
exec head -c "$2"
