#!/bin/bash
# Pulls a server's repository into a new run, FOLDER/TIME: docs/operations/off-site-backups.md.
#
#   SOURCE    the repository: USER@HOST:PATH for rsync, or s3://BUCKET/PREFIX for rclone
#   SSH_PORT  the port of the server's SSH server (default: that of the SSH configuration)
#   HOST_KEY  the server's Ed25519 host key in Base64 (default: the user's known_hosts decides)
#   FOLDER    the folder of the runs, which must exist
#   DAYS      how many days of runs are kept; only days with a good run count (default: 30)
#
# The server may be hostile. It chooses only the names and bytes of regular files in a new, empty folder.
# Earlier runs share unchanged files with that folder, so no program may write a file there in place.
# This machine's clock alone names the runs, and decides which are removed.
#
# Exit codes: 0 the run is good; 3 it is good, but earlier runs are damaged or the server could not back up
# something; 1 anything else.
set -euo pipefail
shopt -s nullglob
umask 077
export LC_ALL=C RSYNC_RSH='ssh -o BatchMode=yes -o ForwardAgent=no -o UpdateHostKeys=no -o ConnectTimeout=60'

# The server keeps writing, so each part is fetched before the files that it names. The markers of pruning
# come last, so that verifying notices if the server has removed what these recovery points need.
parts=(end points content 'repository.json snapshots ranges files clusters removing retired' 'start thinned abandoned')
run_pattern='[0-9]*T[0-9]*Z'

fail() {
  echo "$*" >&2
  exit 1
}

# Makes SSH accept only HOST_KEY, whatever the configuration and the known hosts of this machine allow.
pin_host_key() {
  known_hosts=$(mktemp)
  echo "lockholm-server ssh-ed25519 $HOST_KEY" > "$known_hosts"
  RSYNC_RSH+=" -o UserKnownHostsFile='$known_hosts' -o GlobalKnownHostsFile=/dev/null"
  RSYNC_RSH+=' -o HostKeyAlias=lockholm-server -o StrictHostKeyChecking=yes -o CheckHostIP=no'
  RSYNC_RSH+=' -o VerifyHostKeyDNS=no -o ControlPath=none'
}

# Copies a part of $1 to .new. Without --links, --devices and --perms, rsync creates only plain files.
copy_part() {
  local from=$1 part=$2 name options=("${@:3}")
  for name in $part; do options+=(--include="/$name" --include="/$name/**"); done
  if [ -n "$previous" ]; then options+=(--link-dest="$PWD/$previous"); fi
  # Code 24 means that the server has removed a file meanwhile.
  rsync --recursive --times --omit-dir-times --chmod=D700,F600 --whole-file --timeout=600 \
    "${options[@]}" --exclude='*' -- "$from" .new/ || [ $? = 24 ]
}

# Prints the identity file of a run without its format, which an upgrade of the server may raise.
identity() {
  head --bytes=1024 "$1/repository.json" | sed 's/^{"format":[0-9]*,//'
}

# rclone may overwrite a file in place, so it writes only to .mirror, which shares no file with a run.
mirror_part() {
  local part=$1 name options=("${@:2}")
  for name in $part; do options+=(--include="/$name" --include="/$name/**"); done
  mkdir -p .mirror
  rclone sync --config '' --use-server-modtime "${options[@]}" ":s3:${SOURCE#s3://}" .mirror
}

# Fetches the repository into .new. The arguments are options that both rsync and rclone know.
fetch() {
  local part
  rm -rf .new
  mkdir .new
  for part in "${parts[@]}"; do
    case $SOURCE in
      s3://*) mirror_part "$part" "$@" && copy_part .mirror/ "$part" "$@" ;;
      *:) copy_part "$SOURCE" "$part" "$@" ;;
      *) copy_part "${SOURCE%/}/" "$part" "$@" ;;
    esac || fail "$SOURCE could not be fetched, so there is no new run."
  done
  # A restore sees from this file that the server must not continue here.
  : > .new/off-site
}

# Sets `status` to the exit code of the verification, and succeeds if no file is damaged or missing.
verify() {
  status=0
  lockholm backup verify .new || status=$?
  [ "$status" = 0 ] || [ "$status" = 3 ]
}

# Prints the names of the files whose content differs between the previous run and .new, each followed by NUL.
# Only files that this pull has fetched can differ. A repository's files do not change once they are written.
changed_files() {
  local name
  find .new -type f -links 1 -printf '%P\0' | while IFS= read -r -d '' name; do
    if [ -f "$previous/$name" ] && ! cmp --silent "$previous/$name" ".new/$name"; then printf '%s\0' "$name"; fi
  done
}

# Names the earlier runs that share a damaged file, and then sets `status` to 3. The server can send different
# content at will, so a difference counts as damage only if the previous run fails its own verification.
report_damaged_runs() {
  local names name each code=0
  mapfile -t -d '' names < <(changed_files)
  [ "${#names[@]}" -gt 0 ] || return 0
  lockholm backup verify "$previous" > /dev/null 2>&1 || code=$?
  if [ "$code" = 0 ] || [ "$code" = 3 ]; then return 0; fi
  echo 'DAMAGED: these earlier runs have a damaged file, so a restore from them may be incomplete:'
  for each in $run_pattern; do
    for name in "${names[@]}"; do
      if [ "$each/$name" -ef "$previous/$name" ]; then
        echo "  $FOLDER/$each"
        break
      fi
    done
  done
  echo "The new run does not share the damage. Check this machine's disk. For the files: lockholm backup verify RUN"
  status=3
}

newest_point() {
  find "$1/points" -maxdepth 1 -regextype posix-extended -regex '.*/[0-9]{12}' -printf '%f\n' | sort | tail -n 1
}

# Gives .new its name, with the suffix $1. That is the time at which the server could last influence it.
keep() {
  run=$(date -u +%Y%m%dT%H%M%SZ)$1
  sync --file-system .new
  mv --no-target-directory .new "$run"
  sync .
}

# Counting good days, and not age, means that neither an outage nor a jump of the clock expires the runs.
remove_expired() {
  local each first_day
  first_day=$(printf '%.8s\n' $run_pattern | uniq | tail -n "$DAYS" | sed -n 1p)
  for each in $run_pattern $run_pattern.damaged; do
    if [[ $each < $first_day && $each < $run ]]; then
      # An interrupted removal must not leave something that looks like a run.
      mv --no-target-directory "$each" .new
      rm -rf .new
    fi
  done
}

: "${SOURCE:?is not set}" "${FOLDER:?is not set}" "${DAYS:=30}"
[[ $DAYS =~ ^[1-9][0-9]{0,3}$ ]] || fail 'DAYS must be a number from 1 to 9999.'
[ -d "$FOLDER" ] || fail "$FOLDER does not exist: mount its disk."
cd "$FOLDER"
exec 9< .
flock --nonblock 9 || fail "Another pull is writing to $FOLDER."
known_hosts=
trap 'rm -rf .new ${known_hosts:+"$known_hosts"}' EXIT
if [ -n "${HOST_KEY:-}" ]; then pin_host_key; fi
if [ -n "${SSH_PORT:-}" ]; then RSYNC_RSH+=" -p $SSH_PORT"; fi

previous=$(printf '%s\n' $run_pattern | tail -n 1)
fetch
if ! verify; then
  # The server may have pruned meanwhile, or a file that is shared with the previous run may be damaged here.
  echo 'Fetching the repository again, and comparing the content of each file.'
  fetch --checksum
  if ! verify; then
    keep .damaged
    fail "The repository is damaged. It is kept as $FOLDER/$run, and no run was removed."
  fi
fi
if [ -n "$previous" ]; then report_damaged_runs >&2; fi

if [ -n "$previous" ] && [ "$(identity "$previous")" != "$(identity .new)" ]; then
  keep ''
  fail "$FOLDER/$run has another repository than $previous. Unless you have replaced it, suspect an attacker."
fi
# Even an idle server writes a recovery point every minute.
if [ -n "$previous" ] && [[ ! $(newest_point .new) > $(newest_point "$previous") ]]; then
  fail "The repository has no new point since $previous, so there is no new run. Check the server's backup."
fi
keep ''
remove_expired
echo "Pulled $FOLDER/$run."
exit "$status"
