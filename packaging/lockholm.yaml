# Settings of the service: docs/deployment/configuration.md, "Settings". After a change: systemctl reload lockholm
data: /var/lib/lockholm/data
# Mount another disk or a USB stick here: whoever gets both the data and the seal can read everything.
seal: /var/lib/lockholm-seal/seal
listen: 127.0.0.1:4566
