/** Runs a Kubernetes cluster of one machine in the namespaces of a test, from the programs of its release. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitForSuccess } from '../../../support/polling.ts';
import { findProgram, putFirstOnPath } from '../../../support/programs.ts';
import { BRIDGE, MACHINE_ADDRESS } from './namespaces.ts';
import { shell, startDaemon } from './shell.ts';

const FOLDER = '/run/kubernetes';
const SERVICES = '10.67.0.0/24';
const TOKEN = 'token-of-the-administrator';
const CONTAINERD = '/run/containerd/containerd.sock';

/**
 * Starts the cluster with these archives of images, one of which must be `localhost/pause:1`. In pods, every
 * name under example.com resolves to this machine. Afterwards `kubectl` and `helm` reach the cluster.
 */
export async function startKubernetes(archives: readonly string[]): Promise<void> {
  putFirstOnPath('containerd');
  await Promise.all([startControlPlane(), startContainerd(archives)]);
  await startKubelet();
  startNetwork();
  await waitForSuccess('the node and its service account', () =>
    shell('kubectl wait --for condition=Ready node/machine; kubectl get serviceaccount default'),
  );
}

function write(name: string, content: string | object): string {
  mkdirSync(FOLDER, { recursive: true });
  const path = join(FOLDER, name);
  writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content));
  return path;
}

/** Starts only the API of a cluster, which runs no pod. Afterwards `kubectl` reaches it. */
export async function startApiServer(): Promise<void> {
  putFirstOnPath('kube-apiserver');
  process.env.KUBECONFIG = write('kubeconfig', {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [
      { name: 'test', cluster: { server: 'https://127.0.0.1:6443', 'insecure-skip-tls-verify': true } },
    ],
    users: [{ name: 'test', user: { token: TOKEN } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  });
  const key = write('accounts.key', await shell('openssl genrsa 2048'));
  startDaemon(findProgram('etcd') ?? 'etcd', [`--data-dir=${FOLDER}/etcd`]);
  startDaemon('kube-apiserver', [
    '--etcd-servers=http://127.0.0.1:2379',
    `--advertise-address=${MACHINE_ADDRESS}`,
    `--cert-dir=${FOLDER}`,
    `--token-auth-file=${write('tokens', `${TOKEN},administrator,1,system:masters`)}`,
    `--service-cluster-ip-range=${SERVICES}`,
    '--service-account-issuer=https://kubernetes.default.svc.cluster.local',
    `--service-account-key-file=${key}`,
    `--service-account-signing-key-file=${key}`,
    '--kubelet-preferred-address-types=InternalIP',
  ]);
  await waitForSuccess('the API server of Kubernetes', () =>
    shell('kubectl get --raw /readyz; kubectl get namespace default'),
  );
}

async function startControlPlane(): Promise<void> {
  await startApiServer();
  const flags = [`--kubeconfig=${process.env.KUBECONFIG}`, '--leader-elect=false', '--secure-port=0'];
  const controllers = 'statefulset,endpointslice,disruption,serviceaccount,nodelifecycle,garbagecollector';
  startDaemon('kube-controller-manager', [...flags, `--controllers=${controllers}`]);
  startDaemon('kube-scheduler', flags);
}

async function startContainerd(archives: readonly string[]): Promise<void> {
  const ipam = { type: 'host-local', subnet: '10.66.0.0/24', routes: [{ dst: '0.0.0.0/0' }] };
  write('pods.conflist', {
    cniVersion: '1.0.0',
    name: 'pods',
    plugins: [{ type: 'bridge', bridge: BRIDGE, ipam }],
  });
  const settings = `version = 2
root = "${FOLDER}/containerd"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "${FOLDER}"}
`;
  startDaemon('containerd', [`--config=${write('containerd.toml', settings)}`]);
  await waitForSuccess('containerd to start', () => shell('ctr version'));
  for (const archive of archives) await shell(`ctr --namespace k8s.io images import '${archive}'`);
}

async function startKubelet(): Promise<void> {
  // The kubelet insists on these kernel settings, so it reads them from plain files.
  for (const [name, value] of Object.entries({
    'kernel/panic': 10,
    'kernel/panic_on_oops': 1,
    'vm/overcommit_memory': 1,
  }))
    await shell(`mount --bind ${write(name.replace('/', '.'), `${value}`)} /proc/sys/${name}`);
  const settings = write('kubelet.yaml', {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    containerRuntimeEndpoint: `unix://${CONTAINERD}`,
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: 'AlwaysAllow' },
    clusterDNS: [MACHINE_ADDRESS],
    volumePluginDir: `${FOLDER}/volume-plugins`,
    // A changed Secret reaches the pods at this interval, which is a minute by default.
    syncFrequency: '3s',
    // The kubelet shares this machine, so it must not manage its memory, disks or limits.
    cgroupsPerQOS: false,
    enforceNodeAllocatable: [],
    failSwapOn: false,
    imageGCHighThresholdPercent: 100,
    evictionHard: { 'memory.available': '0%' },
    featureGates: { KubeletInUserNamespace: true },
  });
  startDaemon('kubelet', [
    `--config=${settings}`,
    `--kubeconfig=${process.env.KUBECONFIG}`,
    `--root-dir=${FOLDER}/kubelet`,
    '--hostname-override=machine',
    `--node-ip=${MACHINE_ADDRESS}`,
  ]);
}

function startNetwork(): void {
  startDaemon('kube-proxy', [
    `--kubeconfig=${process.env.KUBECONFIG}`,
    '--hostname-override=machine',
    // These would be settings of the whole kernel.
    '--conntrack-max-per-core=0',
    '--oom-score-adj=0',
  ]);
  startDns(MACHINE_ADDRESS);
}

/** Resolves every name under example.com to this address. */
export function startDns(address: string): void {
  const names = `. {
  template IN A example.com {
    answer "{{ .Name }} 60 IN A ${address}"
  }
  template ANY ANY {
    rcode NOERROR
  }
}`;
  startDaemon('coredns', ['-conf', write('Corefile', names)]);
}
