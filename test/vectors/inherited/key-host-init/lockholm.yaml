# These are the settings of a key host: docs/operate/key-host.md

data: DIR/data
listen: 127.0.0.1:0
seal: DIR/seal/seal
recovery-folder: DIR/recovery
key-host-key: DIR/seal/key-host-key
key-host-allow: 127.0.0.1
