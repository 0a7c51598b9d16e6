import { execFileSync } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { authorityPath } from '../../src/operator/tls/authority-files.ts';
import { lockholmMain, programEnvironment } from '../../test/support/environment.ts';
import { type ProxyFile, requestMetadata } from '../../test/support/xks.ts';
import { credentialsIn, lockholm } from '../contenders/lockholm.ts';
import type { Contender } from '../harness/contender.ts';
import { measureTurn, spanOf } from '../harness/measure.ts';
import { kmsMessage, type Message, type Target, wireRequest } from '../harness/requests.ts';
import { freePort } from '../harness/server.ts';
import type { Group, Subject } from './group.ts';

const YARDSTICK = 'kms-with-tls';
const PROXY = 'xks-proxy';
const VERIFIED = 'xks-integrity';
const NAME = 'bench';

/** The benchmark waits for the port that it chose, in plain HTTP, so the probes get that one. */
const withProxy = (apiPort: number): Contender => ({
  ...lockholm,
  name: PROXY,
  about: 'as lockholm, with TLS and a listener for XKS proxies',
  command(port, folder, checkout) {
    const { program, args } = lockholm.command(apiPort, folder, checkout);
    return {
      program,
      args: [...args, '--tls=auto', '--xks-listen=127.0.0.1:0', `--admin-listen=127.0.0.1:${port}`],
    };
  },
  readyPath: '/readyz',
});

function createProxy(folder: string) {
  const args = [lockholmMain, 'xks', 'create', NAME, '--data', folder, '--json'];
  const env = { ...programEnvironment, XDG_STATE_HOME: folder };
  const { Proxy: proxy } = JSON.parse(
    execFileSync(process.execPath, args, { cwd: folder, env, stdio: 'pipe' }).toString(),
  );
  const file: ProxyFile = JSON.parse(readFileSync(join(folder, `${NAME}.xks.json`), 'utf8'));
  const { AccessKeyId: accessKeyId, RawSecretAccessKey: secretAccessKey } =
    file.XksProxyAuthenticationCredential;
  const target = {
    port: Number(new URL(proxy.UriEndpoint).port),
    credentials: { accessKeyId, secretAccessKey },
  };
  return { target, path: `${file.XksProxyUriPath}/keys/${NAME}/encrypt`, KeyId: proxy.Keys[0].KeyArn };
}

const base64 = (bytes: number): string => randomBytes(bytes).toString('base64');

const proxyMessage = (path: string, more: object = {}): Message => ({
  service: 'kms-xks-proxy',
  method: 'POST',
  path,
  headers: { 'content-type': 'application/json' },
  body: JSON.stringify({
    requestMetadata: { ...requestMetadata, kmsRequestId: randomUUID() },
    plaintext: base64(64),
    additionalAuthenticatedData: base64(32),
    encryptionAlgorithm: 'AES_GCM',
    ...more,
  }),
});

/** Compares the proxy with KMS on one server and one key. An integrity value costs a decryption too. */
export const xks: Group = {
  name: 'xks',
  yardstick: YARDSTICK,
  contenders: [PROXY, VERIFIED],
  ours: [YARDSTICK, PROXY, VERIFIED],
  operations: ['Encrypt'],
  async prepare(bench) {
    const port = await freePort();
    const { pid, folder } = await bench.start(withProxy(port));
    const { target, path, KeyId } = createProxy(folder);
    const ca = readFileSync(authorityPath(folder), 'utf8');
    return bench.options.connections.map((connections) => {
      const subject = (name: string, to: Target, message: () => Message): Subject => ({
        name,
        async turn(seconds) {
          const requests = await Array.fromAsync({ length: 64 }, async () => ({
            bytes: (await wireRequest(to, message())).toString('base64'),
          }));
          const plan = { ...spanOf(seconds), host: '127.0.0.1', port: to.port, ca, connections, requests };
          return measureTurn('load.ts', plan, { server: pid });
        },
      });
      const ofProxy = [
        subject(PROXY, target, () => proxyMessage(path)),
        subject(VERIFIED, target, () =>
          proxyMessage(path, { ciphertextDataIntegrityValueAlgorithm: 'SHA_256' }),
        ),
      ];
      const ofKms = subject(YARDSTICK, { port, credentials: credentialsIn(folder) }, () =>
        kmsMessage('Encrypt', { KeyId, Plaintext: base64(64), EncryptionContext: { purpose: NAME } }),
      );
      return {
        operation: 'Encrypt',
        connections,
        subjects: [ofKms, ...ofProxy.filter(({ name }) => bench.wants(name))],
      };
    });
  },
};
