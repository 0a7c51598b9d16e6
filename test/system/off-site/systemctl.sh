#!/bin/bash
# Stands in for systemctl on a machine without systemd. It starts the installed lockholm-pull.service with that
# unit's user, environment and command, but without its sandbox. The platform tests use the real systemd.
set -eu
state=/run/systemd/system
setting() { sed -n "s/^$1=//p" /etc/systemd/system/lockholm-pull.service; }

case "$*" in
  daemon-reload | 'stop lockholm-pull.service') ;;
  'enable --now lockholm-pull.timer') [ -f /etc/systemd/system/lockholm-pull.timer ] && touch $state/timer ;;
  'disable --now lockholm-pull.timer') rm -f $state/timer ;;
  'start lockholm-pull' | 'start lockholm-pull.service')
    mapfile -t variables < <(grep '^[A-Z]' "$(setting EnvironmentFile)")
    user=$(setting User)
    status=0
    cd /
    setpriv --reuid "$user" --regid "$(setting Group)" --clear-groups --reset-env \
      env "$(setting Environment)" "${variables[@]}" $(setting ExecStart) > $state/log 2>&1 || status=$?
    echo $status > $state/status
    [ $status = 0 ]
    ;;
  'show lockholm-pull.timer --property=ActiveState --value')
    if [ -f $state/timer ]; then echo active; else echo inactive; fi
    ;;
  'show lockholm-pull.service --property=ActiveState --value')
    if grep -qsv '^0$' $state/status; then echo failed; else echo inactive; fi
    ;;
  'show lockholm-pull.service --property=ExecMainStatus --value') cat $state/status ;;
  *)
    echo "Unexpected: systemctl $*" >&2
    exit 1
    ;;
esac
