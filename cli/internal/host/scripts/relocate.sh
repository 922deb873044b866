# Moves the data servers' files to a directory, and mounts that on their usual one, so that no other path changes.
# A link would not work in the units' sandbox.
# Arguments: the directory, or "" for the usual one; the units of the data servers.
#
# The files are deleted at their old place only after the mount has changed. Until then, the servers use them.
trap '' HUP PIPE # a lost connection must not leave the servers stopped
exec 8>>"/run/${relocation##*/}.lock"
flock 8
target=$1
shift
current=$(own_mount)
[ "$current" != "$target" ] || exit 0
if [ "$current" ]; then
	[ "$(stat -Lc %d:%i "$current")" = "$(stat -Lc %d:%i "$server_dir")" ] || fail "$current is not what is mounted on $server_dir"
elif [ -e "$unit_dir/$data_mount" ] || mountpoint -q "$server_dir"; then
	fail "$server_dir has a mount of your own"
fi

# A mount of the parent shows the usual directory even while another is mounted on it.
view=$(mktemp -d /run/vedette-view.XXXXXX) running=
trap 'umount "$view" && rmdir "$view"; [ -z "$running" ] || systemctl start --no-block $running' EXIT
mkdir -p "$server_dir"
mount --bind --make-private "${server_dir%/*}" "$view"
usual=$view/${server_dir##*/}
from=${current:-$usual} to=${target:-$usual}
mkdir -p "$to"
echo "$target" >"$relocation"

# entries DIRECTORY ACTION... runs find on what a directory holds, except a file system's own and the unfinished copy.
entries() {
	dir=$1
	shift
	find "$dir" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name .incoming "$@"
}

for unit; do
	if systemctl is-enabled --quiet "$unit" 2>/dev/null; then
		running="$running $unit"
		systemctl stop "$unit"
	fi
done
rm -rf "$to/.incoming"
mkdir "$to/.incoming"
entries "$from" -exec cp -a -t "$to/.incoming" {} + &
copy=$!
while sleep 1 && kill -0 $copy 2>/dev/null; do
	[ $(($(date +%s) % 10)) != 0 ] || echo "Waiting for the copy, which has $(du -sh "$to/.incoming" | cut -f 1)." || true
done
wait $copy || {
	rm -rf "$to/.incoming"
	fail "the files stay in ${current:-$server_dir}"
}
if [ "$(entries "$to" -print)" ]; then # left by an interrupted run
	mkdir -p "$to/.incoming/removed"
	entries "$to" -exec mv -t "$(mktemp -d "$to/.incoming/removed/former.XXXXXX")" {} +
fi
entries "$to/.incoming" -exec mv -t "$to" {} +
rmdir "$to/.incoming"
chown --reference "$from" "$to"
chmod --reference "$from" "$to"
sync -f "$to"

[ -z "$current" ] || systemctl stop "$data_mount"
if [ "$target" ]; then
	printf '%s\n' "# Written by vedette apply." "[Unit]" "Description=Vedette data directory" "[Mount]" "What=$target" "Where=$server_dir" \
		"Type=none" "Options=bind" "[Install]" "WantedBy=multi-user.target" >"$unit_dir/$data_mount.new"
	mv "$unit_dir/$data_mount.new" "$unit_dir/$data_mount"
	systemctl daemon-reload
	systemctl enable --quiet --now "$data_mount"
else
	rm -f "$unit_dir/$data_mount" "$unit_dir/multi-user.target.wants/$data_mount"
	systemctl daemon-reload
fi
sync -f "$unit_dir"
entries "$from" -exec rm -rf --one-file-system {} +
rm "$relocation"
