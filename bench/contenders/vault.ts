/**
 * The transit engine of Vault, or of its fork OpenBao, in development mode: storage in memory, and no TLS.
 */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runToEnd } from '../harness/child.ts';
import type { Contender } from '../harness/contender.ts';
import type { Server } from '../harness/server.ts';

const TOKEN = 'bench';
const START_MS = 20_000;
let program = 'vault';

const auditFile = (folder: string): string => join(folder, 'audit.log');

export const vault: Contender = {
  name: 'vault-transit',
  about:
    'Vault or OpenBao (`vault` or `bao` in PATH): checks a token, writes an audit file without syncing it',
  install: () =>
    runToEnd(program, ['version']).catch(() => {
      program = 'bao';
      return runToEnd(program, ['version']);
    }),
  command(port, folder) {
    const args = [
      'server',
      '-dev',
      '-dev-no-store-token',
      `-dev-root-token-id=${TOKEN}`,
      `-dev-listen-address=127.0.0.1:${port}`,
    ];
    if (program === 'vault') return { program, args };
    // OpenBao refuses to add an audit device through its API without this setting.
    const config = join(folder, 'config.hcl');
    writeFileSync(config, 'unsafe_allow_api_audit_creation = true\n');
    return { program, args: [...args, `-config=${config}`] };
  },
  readyPath: '/v1/sys/health',
  credentials: undefined,
};

/** Makes an unmeasured call, and returns the body of the response. */
async function post(port: number, path: string, input: object): Promise<string> {
  const request = { method: 'POST', headers: { 'x-vault-token': TOKEN }, body: JSON.stringify(input) };
  // The server is healthy shortly before it knows its token.
  for (const deadline = performance.now() + START_MS; ; await sleep(200)) {
    const answer = await fetch(`http://127.0.0.1:${port}/v1/${path}`, request);
    const text = await answer.text();
    if (answer.ok) return text;
    if (performance.now() > deadline) throw new Error(`${path} answered ${answer.status}: ${text}`);
  }
}

function serialize(port: number, path: string, input: object): Buffer {
  const body = JSON.stringify(input);
  const headers = [
    `host: 127.0.0.1:${port}`,
    `x-vault-token: ${TOKEN}`,
    'content-type: application/json',
    `content-length: ${body.length}`,
  ];
  return Buffer.from([`POST /v1/${path} HTTP/1.1`, ...headers, '', body].join('\r\n'));
}

/** Adds an audit device and a key. Returns a request that encrypts `size` bytes, as HTTP/1.1. */
export async function prepareTransit({ port, folder }: Server, size: number): Promise<Buffer> {
  await post(port, 'sys/audit/file', { type: 'file', options: { file_path: auditFile(folder) } });
  await post(port, 'sys/mounts/transit', { type: 'transit' });
  await post(port, 'transit/keys/bench', {});
  return serialize(port, 'transit/encrypt/bench', { plaintext: randomBytes(size).toString('base64') });
}

/**
 * Adds a P-256 key, after `prepareTransit`. Returns requests that sign and verify a SHA-256 digest, which is
 * given in base64.
 */
export async function prepareSigning({ port }: Server, digest: string) {
  await post(port, 'transit/keys/signing', { type: 'ecdsa-p256' });
  const input = { input: digest, prehashed: true, hash_algorithm: 'sha2-256' };
  const { signature } = JSON.parse(await post(port, 'transit/sign/signing', input)).data;
  return {
    Sign: serialize(port, 'transit/sign/signing', input),
    Verify: serialize(port, 'transit/verify/signing', { ...input, signature }),
  };
}
