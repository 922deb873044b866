# Stops a member and sets its configuration aside, so that it can join as a new one. The data stays on the host.
# The input is the new manifest. It is written last, because it gives the host its new name.
umask 077
manifest=$(cat)
[ "$manifest" ]
for unit in vedette-sentinel vedette-server; do
	[ ! -e "$unit_dir/$unit.service" ] || systemctl disable --quiet --now "$unit"
done
for file in "$unit_dir"/vedette-server-*.service; do
	if grep -qs "^# Written by vedette install" "$file"; then
		systemctl disable --quiet --now "${file##*/}"
		rm "$file"
	fi
done
if [ -e "$server_dir/sets" ]; then
	mkdir -p "$server_dir/removed"
	mv "$server_dir/sets" "$(mktemp -d "$server_dir/removed/former.XXXXXX")"
fi
mkdir -p "$sentinel_dir"
former=$(mktemp -d "$sentinel_dir/former.XXXXXX")
for path in "$sentinel_dir"/vedette-* "$sentinel_dir/sentinel.conf" "$server_dir/server.conf" "$config_dir/secrets"; do
	[ ! -e "$path" ] || mv "$path" "$former"
done
printf %s "$manifest" >"$config_dir/bundle.json.new"
mv "$config_dir/bundle.json.new" "$config_dir/bundle.json"
