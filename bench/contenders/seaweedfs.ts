import { randomBytes } from 'node:crypto';
import { runToEnd } from '../harness/child.ts';
import { anyCredentials, type Contender } from '../harness/contender.ts';

const { accessKeyId, secretAccessKey } = anyCredentials();

/** Returns the flags for SeaweedFS's internal ports. The first three also use the port 10,000 above. */
const others = (port: number): readonly string[] =>
  ['master.port', 'volume.port', 'filer.port', 's3.port.grpc'].map(
    (flag, i) => `-${flag}=${port - 20_000 + i}`,
  );

export const seaweedFs: Contender = {
  name: 'seaweedfs',
  about: 'SeaweedFS (`weed` in PATH): checks signatures, and answers before the disk has written',
  install: () => runToEnd('weed', ['version']),
  command: (port, folder) => ({
    program: 'weed',
    args: [
      'server',
      `-dir=${folder}`,
      '-ip=127.0.0.1',
      '-ip.bind=127.0.0.1',
      '-s3',
      `-s3.port=${port}`,
      '-s3.port.iceberg=0',
      // These two shorten the start and the stop.
      '-master.raftHashicorp',
      '-volume.preStopSeconds=0',
      '-master.volumeSizeLimitMB=1024',
      // Each bucket takes several volumes at once.
      '-volume.max=100',
      ...others(port),
    ],
    env: { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey },
  }),
  readyPath: '/',
  credentials: anyCredentials,
};

/** Its SSE-S3 uses AES-CTR, which does not authenticate. The root key is in its own process. */
export const seaweedFsWithSseS3: Contender = {
  ...seaweedFs,
  name: 'seaweedfs-sse-s3',
  about: `${seaweedFs.about}; encrypts every object with SSE-S3`,
  command(port, folder, checkout) {
    const command = seaweedFs.command(port, folder, checkout);
    // Version 4.18 generates its own key, but later ones need this variable.
    return { ...command, env: { ...command.env, WEED_S3_SSE_KEK: randomBytes(32).toString('hex') } };
  },
};
