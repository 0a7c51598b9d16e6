# The other scripts load this file. create-cluster.sh writes cluster.env, which names their cluster.
set -euo pipefail
if [ -e cluster.env ]; then source ./cluster.env; fi

# `cluster FIELD` prints a field of the cluster, and `await FIELD VALUE` waits until it has that value.
cluster() { aws cloudhsmv2 describe-clusters --filters "clusterIds=$CLUSTER" --query "Clusters[0].$1" --output text; }
await() { until [ "$(cluster "$1")" = "$2" ]; do sleep 0.5; done; }
