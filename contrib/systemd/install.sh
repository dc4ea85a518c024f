#!/bin/sh
# Installs one node as the systemd service raftkv@NAME. `raftkv setup` puts this script into the folder of each node.
#
#   install.sh [SSH OPTION...] USER@HOST   copies this folder over SSH, and installs it there
#   install.sh --local                     installs this folder on this machine
#
# With --restore LOCATION before those, the node starts from that backup. --at, --revision, --cluster, --initial-cluster,
# --bump-revision, --mark-compacted and --hold-expiry may follow it, as for `raftkv backup restore`.
#
# After the loss of a majority, --recover before those shows what `raftkv recover` would keep on this survivor, and
# --recover --yes recovers. --drill, --drill-port, --force, --without-backup and --log-from may follow.
# With --rejoin ID, a member returns.
#
# USER is root, or may use sudo without a password. A second run replaces the node's certificate, its key and the
# credentials of its backup. It changes the installed settings only to add a backup. The script ends once the node
# listens, and fails with the node's last words if it has exited instead.
set -eu
folder=$(dirname -- "$0")
raftkv=/usr/local/bin/raftkv
unit=/etc/systemd/system/raftkv@.service

fail() {
  echo "error: $1" >&2
  exit 2
}

# Prints the location in a settings file, or nothing.
backup_in() {
  tr -d '\r' <"$1" | sed -n 's/^backup-to: *//p' | sed "s/  *#.*//; s/ *$//; s/^[\"']//; s/[\"']$//"
}

quoted() {
  printf "'%s'" "$(printf %s "$1" | sed "s/'/'\\\\''/g")"
}

keys_in() {
  sed 's/#.*//' "$1" | tr -cd '0-9a-fA-F' | tr A-F a-f
}

# The options of a restore are taken out of the arguments, and are kept as words for a shell.
source=
options=
recovery=
left=$#
while [ $left -gt 0 ]; do
  word=$1
  shift
  left=$((left - 1))
  case $word in
    --restore | --at | --revision | --cluster | --initial-cluster | --bump-revision)
      [ $left -gt 0 ] || fail "$word needs a value"
      if [ "$word" = --restore ]; then source=$(quoted "$1"); else options="$options $word $(quoted "$1")"; fi
      shift
      left=$((left - 1))
      ;;
    --hold-expiry | --mark-compacted) options="$options $word" ;;
    --recover | --yes | --drill | --force | --without-backup) recovery="$recovery $word" ;;
    --rejoin | --log-from | --drill-port)
      [ $left -gt 0 ] || fail "$word needs a value"
      recovery="$recovery $word $(quoted "$1")"
      shift
      left=$((left - 1))
      ;;
    --rejoin=* | --log-from=* | --drill-port=* | --restore=* | --at=* | --revision=* | --cluster=* | --initial-cluster=* | --bump-revision=*)
      set -- "${word%%=*}" "${word#*=}" "$@"
      left=$((left + 2))
      ;;
    *) set -- "$@" "$word" ;;
  esac
done
[ -n "$source" ] || [ -z "$options" ] || fail "give --restore LOCATION together with$options"
case $recovery in "" | *" --recover"* | *" --rejoin "*) ;; *) fail "give --recover together with$recovery" ;; esac
[ -z "$source" ] || [ -z "$recovery" ] || fail "give either --restore or$recovery"
restore=${source:+ --restore $source$options}$recovery
[ -z "$source" ] || [ $# -gt 0 ] || fail "give --restore the backup's location, and then USER@HOST or --local"
[ -z "$source" ] || [ "$1" != --local ] || [ $# = 1 ] || fail "a restore has no option $2"
[ $# -gt 0 ] || fail "give the machine as USER@HOST, or --local for this one"
files="install.sh raftkv.yaml raftkv@.service ca.pem cert.pem key.pem"
! grep -qs '^backup-key-file:.*configDir}/backup.key' "$folder/raftkv.yaml" || files="$files backup.key"
for file in $files; do
  [ -r "$folder/$file" ] || fail "$folder/$file cannot be read; \`raftkv setup\` writes the folder that this script installs"
done
# All nodes use the credentials at the top of the setup directory, unless their folders have their own.
shared=.
[ -e "$folder/backup.env" ] || [ ! -e "$folder/../../backup-to" ] || shared=../..
credentials=
! grep -qs '^[A-Z_]* *= *[^[:space:]]' "$folder/$shared/backup.env" || credentials=backup.env

kept=$folder/../../backup.key
if [ -r "$kept" ] && [ -r "$folder/backup.key" ] && [ "$(keys_in "$kept")" != "$(keys_in "$folder/backup.key")" ]; then
  echo "warning: the node gets $folder/backup.key, which differs from the key at the top of the setup directory" >&2
fi

if [ "$1" != --local ]; then
  remote='copy=$(mktemp -d); trap "rm -rf $copy" EXIT; tar -xmof - -C "$copy"; sh "$copy/install.sh" --local'
  tar -cf - -C "$folder" $files ${credentials:+-C $shared $credentials} | ssh "$@" "sh -ec $(quoted "$remote$restore")"
  exit
fi
[ "$(id -u)" = 0 ] || eval 'exec sudo sh "$0" --local'"$restore"
PATH=$PATH:/usr/sbin:/sbin

name=$(sed -n "s/^name: *[\"']\{0,1\}\([A-Za-z0-9][A-Za-z0-9._-]*\).*/\1/p" "$folder/raftkv.yaml")
[ -n "$name" ] || fail "raftkv.yaml has no line that starts with \"name:\""
certificates=/etc/raftkv/$name
settings=/etc/raftkv/$name.yaml
data=/var/lib/raftkv/$name

[ -x $raftkv ] || fail "there is no $raftkv: install the raftkv command on this machine first"
command -v systemctl >/dev/null || fail "this machine has no systemd: run \`raftkv node start --config raftkv.yaml\` under its supervisor"

# Runs the command as the node's user, with the variables that systemd will give it.
as_node() (
  unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN
  while IFS='= ' read -r variable value; do
    case $variable in AWS_* | NODE_EXTRA_CA_CERTS) export "$variable=$value" ;; esac
  done <<END
$(cat "$certificates/backup.env" 2>/dev/null | tr -d "\r\"'")
END
  cd / && runuser -u raftkv -- $raftkv "$@"
)

recover() {
  eval "as_node recover $(printf %s "$recovery" | sed 's/ --recover//')"' --config "$settings"'
}

case $recovery in
  *" --recover"*)
    [ -e "$settings" ] || fail "$name is not installed here: recover on a surviving member, or give --rejoin"
    # The look changes nothing, so the installer stops after it.
    case $recovery in *" --yes"*) ;; *) recover; exit ;; esac
    ;;
esac

if [ ! -e "$settings" ]; then
  [ ! -e "$folder/data" ] || fail "$folder/data holds this node's data: stop the node, move that to $data, and give it to the user raftkv"
  # The check fails on a machine that lacks the node's address, before anything has changed there.
  # The backup is tried later, as the node's own user.
  trial=$(mktemp -d)
  trap 'rm -rf "$trial"' EXIT
  cp "$folder/ca.pem" "$folder/cert.pem" "$folder/key.pem" "$trial"
  grep -Ev '^(backup-[a-z-]*|auto-restore):' "$folder/raftkv.yaml" >"$trial/raftkv.yaml"
  $raftkv node start --config "$trial/raftkv.yaml" --data-dir "$data" --check >/dev/null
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
# Nor does it take a new disk, or start a node again after SIGHUP.
if ! grep -q '^RestartForceExitStatus=' $unit; then
  mkdir -p $unit.d
  grep -E '^(\[Service\]|ExecStartPre=|RestartForceExitStatus=)' "$folder/raftkv@.service" >$unit.d/restart.conf
fi
# The checks and the restore below come before the unit's own step for a new disk.
[ ! -d "$data" ] || PATH=/usr/bin:/bin find "$data" -maxdepth 1 -type d -user root \( -path "$data" -o -name wal -o -name groups \) -execdir chown -h raftkv: {} +
has_cluster() {
  grep -qs '"clusterId": *"' "$data/node.json"
}
# A key is never removed, because older objects may need it.
if [ -e "$folder/backup.key" ] && [ ! -e "$certificates/backup.key" ]; then
  install --owner=raftkv --group=raftkv --mode=0600 "$folder/backup.key" "$certificates/backup.key"
elif [ -e "$folder/backup.key" ] && [ "$(keys_in "$folder/backup.key")" != "$(keys_in "$certificates/backup.key")" ]; then
  if [ -n "$source" ] && ! has_cluster && grep -qvxFf "$certificates/backup.key" "$folder/backup.key"; then
    # A restore that has failed for a stale key is tried again with the right one.
    keys=$({ cat "$folder/backup.key"; echo; cat "$certificates/backup.key"; } | tr -d '\r' | awk 'NF && !seen[$0]++')
    printf '%s\n' "$keys" | install --owner=raftkv --group=raftkv --mode=0600 /dev/stdin "$certificates/backup.key.new"
    mv "$certificates/backup.key.new" "$certificates/backup.key"
  else
    echo "warning: $name keeps $certificates/backup.key, which differs from this folder's key: keep a copy of the node's" >&2
  fi
fi
[ -z "$credentials" ] || install --mode=0600 "$folder/$shared/backup.env" "$certificates/backup.env"

placed() {
  sed -e "/^data-dir:/s|\${configDir}/data|$data|" -e "s|\${configDir}|$certificates|" "$folder/raftkv.yaml"
}

backup=$(backup_in "$folder/raftkv.yaml")
rm -f "$settings.new"
if [ ! -e "$settings" ]; then
  placed >"$settings.new"
elif [ -n "$backup" ] && [ -z "$(backup_in "$settings")" ]; then
  { cat "$settings"; echo; placed | grep -E '^(backup-[a-z-]*|auto-restore):'; } >"$settings.new"
elif [ -n "$backup" ] && [ "$backup" != "$(backup_in "$settings")" ]; then
  echo "warning: $name keeps its backup-to; to move the backup, edit $settings and run this again" >&2
fi
if [ -e "$settings.new" ]; then
  chmod 0644 "$settings.new"
  case $backup/ in /home/* | /root/* | /tmp/* | /var/tmp/*) fail "the unit hides $backup from the node: use a directory elsewhere" ;; esac
  # The user may not have existed when the directory was made. One that is in use or is shared by a group stays as it is.
  case $backup in /*) find "$backup" -maxdepth 0 -type d -empty -user root ! -perm -g+w -exec chown raftkv: {} + || true ;; esac
  # A node that replaces a member must not have to wait for the location.
  if [ -n "$backup" ] && ! as_node node start --config "$settings.new" --check >/dev/null &&
    { [ -e "$settings" ] || { [ -z "$recovery" ] && ! grep -q '^join: *true' "$settings.new"; }; }; then
    rm "$settings.new"
    fail "$name cannot use its backup. A directory must be writable for the user raftkv, and a bucket needs backup.env or a role"
  fi
  [ ! -e "$settings" ] || echo "$name: added the backup, which begins after \`systemctl restart raftkv@$name\`"
  mv "$settings.new" "$settings"
fi

# The unit may be of an earlier version. The node does not depend on the mount, because it must serve without it.
backup=$(backup_in "$settings")
if [ -n "$backup" ]; then
  dropins=/etc/systemd/system/raftkv@$name.service.d
  mkdir -p "$dropins"
  # ReadWritePaths= ties the node to the share that is mounted at its start, so it is used only where nothing else helps.
  case $backup in
    /*)
      printf '[Service]\nProtectSystem=full\nUMask=0007\n'
      case $(realpath -m "$backup") in
        /usr/* | /etc/* | /boot/*) printf 'ReadWritePaths="-%s"\n' "$(printf %s "$backup" | sed 's/%/%%/g')" ;;
      esac
      ;;
    *) printf '[Service]\nEnvironmentFile=-%s/backup.env\n' "$certificates" ;;
  esac >"$dropins/backup.conf"
fi
systemctl daemon-reload

if [ -n "$source" ]; then
  # A node without data may be waiting for this restore. One that has a cluster is never stopped unasked.
  has_cluster || systemctl stop "raftkv@$name" 2>/dev/null || true
  eval "as_node backup restore $source$options"' --config "$settings"'
fi

# The command exits with 75 for a running node only if nothing else speaks against it, so a refusal stops nothing.
if [ -n "$recovery" ]; then
  restart=:
  if systemctl is-active --quiet "raftkv@$name"; then
    restart="systemctl start raftkv@$name"
    said=$(recover 2>&1) || { status=$?; [ $status = 75 ] || { printf '%s\n' "$said" >&2; exit $status; }; }
  fi
  systemctl stop "raftkv@$name" 2>/dev/null || true
  # After a failure, the other survivors need this node's answer again.
  recover || { status=$?; $restart; exit $status; }
fi

property() {
  systemctl show --property "$1" "raftkv@$name" | cut -d= -f2-
}

# Prints a process and its descendants, because the command may be a wrapper.
family() {
  echo "$1"
  for child in $(grep -ls "^PPid:[[:space:]]*$1\$" /proc/[0-9]*/status | cut -d/ -f3); do family "$child"; done
}

# The sockets are asked instead of the log, which may be set to show only warnings. 0A is the state LISTEN.
listens() {
  sockets=$(cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk '$4 == "0A" { print "socket:[" $10 "]" }')
  [ -n "$sockets" ] && for pid in $(family "$1"); do ls -l "/proc/$pid/fd" 2>/dev/null || true; done | grep -qF "$sockets"
}

fail_with_journal() {
  journalctl --sync 2>/dev/null || true
  journalctl --unit "raftkv@$name" --since "@$since" --lines 12 --output cat --no-pager >&2 || true
  fail "$name $1. Mend that and run this again; see \`journalctl --unit raftkv@$name\`"
}

# A node tries its addresses before it reads its log, and may be refused by its peers, so it must listen for a while.
wait_until_listening() {
  node=$(property MainPID)
  looks=0
  good=0
  while [ $good -lt 4 ]; do
    sleep 0.5
    [ "$node" != 0 ] && [ "$(property MainPID)" = "$node" ] || fail_with_journal "has exited for the reason above"
    if listens "$node"; then good=$((good + 1)); else good=0; fi
    looks=$((looks + 1))
    [ $((looks % 20)) != 0 ] || echo "$name: still starting" >&2
    [ $looks -lt 1200 ] || fail_with_journal "does not listen after ten minutes"
  done
}

since=$(date +%s)
state=$(property ActiveState)
if [ -n "$source$recovery" ] || [ "$state" = failed ] || [ "$state" = activating ] || ! systemctl is-enabled --quiet "raftkv@$name"; then
  # A node that waits for its next attempt is started at once.
  [ "$state" != activating ] || systemctl stop "raftkv@$name"
  systemctl enable --now "raftkv@$name" || fail_with_journal "did not start"
  wait_until_listening
  echo "$name: started with the settings in $settings; see \`journalctl --unit raftkv@$name\`"
elif [ "$state" = active ]; then
  wait_until_listening
  echo "$name: installed the certificate; a running node loads it by itself"
else
  # Somebody has stopped this node on purpose.
  echo "$name: installed the certificate; the node stays stopped until \`systemctl start raftkv@$name\`"
fi
