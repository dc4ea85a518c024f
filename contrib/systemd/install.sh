#!/bin/sh
# Installs one node as the systemd service raftkv@NAME. `raftkv setup` puts this script into the folder of each node.
#
#   install.sh [SSH OPTION...] USER@HOST   copies this folder over SSH, and installs it there
#   install.sh --local                     installs this folder on this machine
#
# USER is root, or may use sudo without a password. A second run replaces only the node's certificate and key.
set -eu
folder=$(dirname -- "$0")
raftkv=/usr/local/bin/raftkv
unit=/etc/systemd/system/raftkv@.service

fail() {
  echo "error: $1" >&2
  exit 2
}

[ $# -gt 0 ] || fail "give the machine as USER@HOST, or --local for this one"
files="install.sh raftkv.yaml raftkv@.service ca.pem cert.pem key.pem"
for file in $files; do
  [ -r "$folder/$file" ] || fail "$folder/$file cannot be read; \`raftkv setup\` writes the folder that this script installs"
done

if [ "$1" != --local ]; then
  remote='copy=$(mktemp -d); trap "rm -rf $copy" EXIT; tar -xmof - -C "$copy"; sh "$copy/install.sh" --local'
  tar -cf - -C "$folder" $files | ssh "$@" "sh -ec '$remote'"
  exit
fi
[ "$(id -u)" = 0 ] || exec sudo sh "$0" --local
PATH=$PATH:/usr/sbin:/sbin

name=$(sed -n "s/^name: *[\"']\{0,1\}\([A-Za-z0-9][A-Za-z0-9._-]*\).*/\1/p" "$folder/raftkv.yaml")
[ -n "$name" ] || fail "raftkv.yaml has no line that starts with \"name:\""
certificates=/etc/raftkv/$name
settings=/etc/raftkv/$name.yaml
data=/var/lib/raftkv/$name

[ -x $raftkv ] || fail "there is no $raftkv: install the raftkv command on this machine first"
command -v systemctl >/dev/null || fail "this machine has no systemd: run \`raftkv node start --config raftkv.yaml\` under its supervisor"
if [ ! -e "$settings" ]; then
  [ ! -e "$folder/data" ] || fail "$folder/data holds this node's data: stop the node, move that to $data, and give it to the user raftkv"
  # The check fails on a machine that lacks the node's address, before anything has changed there.
  $raftkv node start --config "$folder/raftkv.yaml" --data-dir "$data" --check >/dev/null
elif [ ! -e "$certificates/ca.pem" ]; then
  fail "$settings belongs to a node that this script did not install"
fi
# A certificate from another CA would cut the node off from its cluster.
if [ -e "$certificates/ca.pem" ] && grep -qvxFf "$certificates/ca.pem" "$folder/ca.pem"; then
  fail "the installed node $name does not trust the CA of this folder; see $certificates/ca.pem"
fi

id raftkv >/dev/null 2>&1 || useradd --system --user-group --home-dir /var/lib/raftkv --shell /usr/sbin/nologin raftkv
(cd / && runuser -u raftkv -- $raftkv --version >/dev/null) || fail "the user raftkv cannot run $raftkv: install Node.js for all users"
install --directory --mode=0755 /etc/raftkv "$certificates"
install --directory --owner=raftkv --group=raftkv --mode=0700 /var/lib/raftkv "$certificates/state"
install --owner=raftkv --group=raftkv --mode=0600 "$folder/key.pem" "$certificates/key.pem"
install --mode=0644 "$folder/cert.pem" "$certificates/cert.pem"
[ -e "$certificates/ca.pem" ] || install --mode=0644 "$folder/ca.pem" "$certificates/ca.pem"
[ -e $unit ] || install -D --mode=0644 "$folder/raftkv@.service" $unit
# The unit of an earlier version does not let the node write its cluster-file.
if ! grep -q '^ReadWritePaths=.*/state' $unit; then
  mkdir -p $unit.d
  printf '[Service]\nReadWritePaths=-/etc/raftkv/%%i/state\n' >$unit.d/cluster-file.conf
fi
if [ ! -e "$settings" ]; then
  sed -e "/^data-dir:/s|\${configDir}/data|$data|" -e "s|\${configDir}|$certificates|" "$folder/raftkv.yaml" >"$settings.new"
  chmod 0644 "$settings.new"
  mv "$settings.new" "$settings"
fi

# An enabled node is left as it is, because somebody may have stopped it on purpose.
if systemctl is-enabled --quiet "raftkv@$name"; then
  echo "$name: installed the certificate; a running node loads it by itself"
else
  systemctl daemon-reload
  systemctl enable --now "raftkv@$name"
  echo "$name: started with the settings in $settings; see \`journalctl --unit raftkv@$name\`"
fi
