# Sets Podman up in the namespaces of a test. They have no systemd, and may not raise their resource limits.
mkdir -p /etc/containers
cat > /etc/containers/containers.conf << END
[containers]
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=20000:20000"]
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
image_copy_tmp_dir = "$TMPDIR"
END
cat > /etc/containers/storage.conf << END
[storage]
driver = "overlay"
graphroot = "/run/podman-images"
runroot = "/run/podman-state"
END
