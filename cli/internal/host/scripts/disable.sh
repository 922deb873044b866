# Stops and disables those of the units in its arguments that exist.
for unit; do
	[ ! -e "$unit_dir/$unit.service" ] || systemctl disable --quiet --now "$unit"
done
