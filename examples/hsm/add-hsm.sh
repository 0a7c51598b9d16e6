#!/usr/bin/env bash
# Adds a second HSM to a manual-unlock cluster.
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

aws cloudhsmv2 create-hsm --cluster-id "$CLUSTER" --availability-zone us-east-1b
second() { cluster "Hsms[?AvailabilityZone=='us-east-1b']|[0].$1"; }
until second StateMessage | grep 'member approve'; do sleep 0.5; done
lockholm hsm info --hsm "$(second EniIp)"

# An approved HSM gets every key, so read its identity on its own machine, never over the network.
IDENTITY=$(lockholm hsm info --hsm "$(second EniIp)" --json | grep -oE '[0-9a-f]{64}')
lockholm hsm member approve "$(second HsmId)" --joining "$(second EniIp)" --identity "$IDENTITY" \
  --user admin --password-file admin-password.txt
until [ "$(second State)" = ACTIVE ]; do sleep 0.5; done
lockholm hsm member list --user admin --password-file admin-password.txt
