# Runs the binary on the input without installing it.
# Arguments: ""; its digest; its arguments.
receive "$1" "$2" "${default_binary%/*}"
shift 2
"$candidate" "$@"
