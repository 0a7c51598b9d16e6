/** Custodians for tests. They sign in this process, in the format of `ssh-keygen -Y sign`. */
import { createPrivateKey, createPublicKey, hash, type KeyObject, sign } from 'node:crypto';
import {
  coveredActions,
  type Person,
  type Role,
  type Rules,
} from '../../src/audit-verifier/approvals/rules.ts';
import { type SignedFile, signedText } from '../../src/audit-verifier/approvals/signed-file.ts';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';

/** A key depends only on the name, so that tests can sign for the custodians of the fixtures. */
const privateKeyOf = (name: string): KeyObject =>
  createPrivateKey({
    key: hash('sha256', name, 'buffer'),
    format: 'raw-private',
    asymmetricKeyType: 'ed25519',
  });

const strings = (...all: readonly (string | Buffer)[]): Buffer =>
  Buffer.concat(all.flatMap((one) => [Buffer.of(0, 0, one.length >> 8, one.length & 255), Buffer.from(one)]));
const keyBlob = (name: string): Buffer =>
  strings(
    'ssh-ed25519',
    createPublicKey(privateKeyOf(name)).export({ format: 'der', type: 'spki' }).subarray(-32),
  );

export const person = (name: string, ...roles: readonly Role[]): Person => ({
  name,
  roles,
  sshKey: `ssh-ed25519 ${keyBlob(name).toString('base64')}`,
});

function signature(name: string, namespace: string, message: string): string {
  const data = Buffer.concat([
    Buffer.from('SSHSIG'),
    strings(namespace, '', 'sha512', hash('sha512', message, 'buffer')),
  ]);
  const signed = strings('ssh-ed25519', sign(null, data, privateKeyOf(name)));
  const blob = Buffer.concat([
    Buffer.from('SSHSIG\0\0\0\x01'),
    strings(keyBlob(name), namespace, '', 'sha512', signed),
  ]);
  return `-----BEGIN SSH SIGNATURE-----\n${blob.toString('base64')}\n-----END SSH SIGNATURE-----\n`;
}

export const signedBy = (file: SignedFile, ...names: readonly string[]): SignedFile => ({
  ...file,
  signatures: [...file.signatures, ...names.map((name) => signature(name, ...signedText(file)))],
});

export const testRules: Rules = {
  people: [
    ...['ana', 'ben', 'cho'].map((name) => person(name, 'custodian')),
    ...['dee', 'eli'].map((name) => person(name, 'counsel')),
    person('rae', 'reviewer'),
  ],
  actions: {
    ...Object.fromEntries(Object.keys(coveredActions).map((action) => [action, { custodian: 1 }])),
    disclose: { custodian: 1, counsel: 1 },
    rules: { custodian: 1, counsel: 1 },
  },
  maxNoticeDelayDays: 0,
};

/** Returns an unsigned request. */
export async function draft(
  data: string,
  operation: string,
  Input: object,
  Requester = 'ana',
): Promise<SignedFile> {
  const input = { Input, Requester, Reason: 'a test' };
  return JSON.parse((await callUnchecked<{ Request: string }>(data, `Request${operation}`, input)).Request);
}

/** Sends a request or a finding, as `lockholm custodians run` does. */
export const runFile = <Output>(data: string, file: SignedFile): Promise<Output> =>
  file.finding === undefined
    ? callUnchecked(data, file.statement.operation, {
        ...file.statement.input,
        Approval: JSON.stringify(file),
      })
    : callUnchecked(data, 'ReviewAction', { Finding: JSON.stringify(file) });

/** Returns a request by ana with the approvals that `testRules` ask for. */
export async function approvedRequest(data: string, operation: string, input: object): Promise<SignedFile> {
  const file = await draft(data, operation, input);
  return signedBy(file, 'ana', 'ben', ...(testRules.actions[file.statement.action]?.counsel ? ['dee'] : []));
}

export const runApproved = async <Output>(data: string, operation: string, input: object): Promise<Output> =>
  runFile(data, await approvedRequest(data, operation, input));

export async function establishCustodians(data: string, overrides: Partial<Rules> = {}): Promise<void> {
  const rules = { ...testRules, ...overrides };
  const file = await draft(data, 'PutRules', { Rules: JSON.stringify(rules), First: true });
  await runFile(data, signedBy(file, ...rules.people.map(({ name }) => name)));
}
