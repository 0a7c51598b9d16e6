/**
 * A server that has the log's key and signs whatever a test makes it write. It keeps one account's log in
 * memory.
 */
import { generateKeyPairSync, hash, randomUUID, sign } from 'node:crypto';
import { Readable } from 'node:stream';
import type { Statement } from '../../src/audit-verifier/approvals/actions.ts';
import type { Rules } from '../../src/audit-verifier/approvals/rules.ts';
import { digestHash, type Expiry } from '../../src/audit-verifier/log/account-digest.ts';
import { leafHash } from '../../src/audit-verifier/log/entry.ts';
import { checkLog, type Expected } from '../../src/audit-verifier/tenant/check.ts';
import type { Entry } from '../../src/audit-verifier/tenant/evidence.ts';
import type { SavedLogCheck } from '../../src/audit-verifier/tenant/saved-state.ts';
import { canonicalJson } from '../../src/base/text/canonical-json.ts';
import { type Checkpoint, checkpointText } from '../../src/base/tlog/checkpoint.ts';
import { signatureLine, verifierKey } from '../../src/base/tlog/note.ts';
import { fetchEvidence } from '../../src/cli/commands/audit/tenant/fetch.ts';
import { person, signedBy, testRules } from '../support/custodians.ts';

export const SERVER = randomUUID();
export const LOG = randomUUID();
export const ACCOUNT = '111111111111';
const origin = `lockholm/${SERVER}/${LOG}`;
const keyPair = generateKeyPairSync('ed25519');
export const { privateKey } = keyPair;
const rawKey = keyPair.publicKey.export({ format: 'der', type: 'spki' }).subarray(-32);

export const keyOf = (name: string) => verifierKey('log', name, rawKey);
export function signedNote(checkpoint: Checkpoint): string {
  const text = checkpointText(checkpoint);
  return `${text}\n${signatureLine(keyOf(checkpoint.origin), sign(null, Buffer.from(text), privateKey))}`;
}

export const rules: Rules = {
  ...testRules,
  people: [...testRules.people, person('fay', 'custodian', 'reviewer')],
};
export const laterRules: Rules = {
  ...rules,
  people: [...testRules.people.slice(0, -1), person('gus', 'reviewer')],
};
export const nameOf = (named: Rules): string => hash('sha256', canonicalJson(named));
export const signedAs = (names: readonly string[], signatures: readonly string[]) =>
  names.map((name, i) => ({ name, sshKey: person(name).sshKey, signature: signatures[i] }));

/** Returns an approval that ana requested. By default it is for RotateSeal, under `rules`. */
export function approvalBy(names: readonly string[], more: Partial<Statement> = {}) {
  const statement: Statement = {
    v: 1,
    server: SERVER,
    log: LOG,
    id: randomUUID(),
    action: 'seal',
    operation: 'RotateSeal',
    input: {},
    effects: [`Act on account ${ACCOUNT}.`],
    state: '0'.repeat(64),
    requester: 'ana',
    reason: 'a test',
    notAfter: '2026-01-02T00:00:00Z',
    rules: nameOf(rules),
    ...more,
  };
  const { signatures } = signedBy({ statement, signatures: [] }, ...names);
  const approvers = names.filter((name) => name !== 'ana' && name !== 'gus');
  return { statement, signatures: signedAs(names, signatures), approvers };
}
export type Approval = ReturnType<typeof approvalBy>;
export const putRules = (next: Rules) =>
  ({ action: 'rules', operation: 'PutRules', input: { Rules: JSON.stringify(next) } }) as const;
export const firstRules = () =>
  approvalBy(
    rules.people.map(({ name }) => name),
    { ...putRules(rules), rules: '' },
  );

// These three follow RFC 6962, section 2.1.
const splitOf = ({ length }: readonly Buffer[]) => 2 ** Math.ceil(Math.log2(length) - 1);
function rootOf(leaves: readonly Buffer[]): Buffer {
  if (leaves.length === 1) return Buffer.concat(leaves);
  const halves = [leaves.slice(0, splitOf(leaves)), leaves.slice(splitOf(leaves))];
  return hash('sha256', Buffer.concat([Buffer.of(1), ...halves.map(rootOf)]), 'buffer');
}
/** Proves the leaf before `end`. With `isOld`, it proves consistency with the tree of that size. */
function prove(leaves: readonly Buffer[], end: number, isOld: boolean, isLeftmost = true): Buffer[] {
  if (isOld ? end === leaves.length : leaves.length === 1)
    return isOld && !isLeftmost ? [rootOf(leaves)] : [];
  const left = leaves.slice(0, splitOf(leaves));
  const right = leaves.slice(splitOf(leaves));
  return end <= left.length
    ? [...prove(left, end, isOld, isLeftmost), rootOf(right)]
    : [...prove(right, end - left.length, isOld, false), rootOf(left)];
}

type Input = Partial<Record<'From' | 'To' | 'Size' | 'Index' | 'OldSize', number>> & Record<string, unknown>;
/** Returns the reply that the client gets instead of the server's. */
export type Tamper = (reply: Record<string, unknown>, name: string) => unknown;
const isDigest = ({ Envelope }: Entry) => Envelope.includes('"AccountDigest"');
const leafOf = ({ Envelope }: Entry) => leafHash(Buffer.from(Envelope));
const expecting = (more: Partial<Expected> = {}): Expected => ({
  key: undefined,
  witnesses: [],
  saved: undefined,
  acceptsLoss: false,
  ...more,
});
export const checkRecords = (records: readonly unknown[], expected: Partial<Expected> = {}) =>
  checkLog(Readable.from(records), expecting(expected));

export class ForgedLog {
  entries: Entry[] = [];
  /** The server answers with no entry before this one. */
  first = 0;
  expiry: Expiry | undefined;
  /** The last of these are in force. */
  rules: Rules[] = [];
  #chain = { from: 0, previous: '' };

  copy(): ForgedLog {
    const copy = Object.assign(new ForgedLog(), this, { entries: [...this.entries], rules: [...this.rules] });
    copy.#chain = this.#chain;
    return copy;
  }

  /** Adds one of Lockholm's own events, unless `envelope` says otherwise. */
  write(name: string, additionalEventData: object = {}, body: object = {}, envelope: object = {}): this {
    const Index = this.entries.length;
    const bytes = Buffer.from('s'.repeat(16) + JSON.stringify({ additionalEventData, ...body }));
    const Envelope = JSON.stringify({
      account: ACCOUNT,
      body: hash('sha256', bytes),
      id: `e${Index}`,
      name,
      requestId: `r${Index}`,
      resources: [],
      time: new Date(Date.UTC(2026, 0, 1, 0, Index)),
      type: 'LockholmEvent',
      ...envelope,
    });
    this.entries.push({ Index, Envelope, Body: bytes.toString('base64') });
    return this;
  }

  call(name: string, requestParameters: object = {}): this {
    const userIdentity = { accessKeyId: 'AKIATENANT' };
    return this.write(name, {}, { requestParameters, userIdentity }, { type: 'AwsApiCall' });
  }

  run(approval: Approval, requestParameters: object = {}): this {
    const { operation, input } = approval.statement;
    if (operation === 'PutRules') this.rules.push(JSON.parse(String(input.Rules)));
    return this.write(operation, { approval }, { requestParameters });
  }

  /** `more` replaces members of the digest. */
  digest(more: object = {}): this {
    const { from, previous } = this.#chain;
    const leaves = this.entries.slice(from).flatMap((entry) => (isDigest(entry) ? [] : [leafOf(entry)]));
    const to = this.entries.length;
    const inForce = this.rules.at(-1);
    const journal = { first: this.first, rules: inForce ? nameOf(inForce) : '', expiry: this.expiry };
    const facts = {
      from,
      to,
      count: leaves.length,
      hash: digestHash(leaves),
      previous,
      start: from,
      journal,
    };
    this.write('AccountDigest', { ...facts, ...more });
    this.#chain = { from: to, previous: Buffer.concat(this.entries.slice(-1).map(leafOf)).toString('hex') };
    return this;
  }

  /** Removes all entries so far, as a retention of 30 days does. */
  expire(): this {
    this.first = this.entries.length;
    this.expiry = { first: this.first, days: 30, time: '2026-02-01T00:00:00.000Z' };
    return this;
  }

  evidence(saved?: SavedLogCheck, onlyNew = false, proxy: Tamper = (reply) => reply) {
    const call = async (_: never, name: string, input: Input) => proxy(this.#answer(name, input), name);
    return fetchEvidence({ call: call as never }, saved, onlyNew);
  }

  check(saved?: SavedLogCheck, onlyNew = false, proxy?: Tamper) {
    return checkLog(this.evidence(saved, onlyNew, proxy), expecting({ saved, accessKeyId: 'AKIATENANT' }));
  }

  #answer(name: string, { Nonce, Fresh, From = 0, To, Digests, Size, Index, OldSize }: Input) {
    if (name === 'GetCustodianRules') {
      const texts = this.rules.map((each) => JSON.stringify(each));
      return { Rules: texts.pop(), EarlierRules: texts };
    }
    if (name === 'ListLogEntries') {
      const range = this.entries.slice(Math.max(From, this.first), To);
      return { Entries: range.filter((entry) => isDigest(entry) === Digests) };
    }
    if (Nonce) this.call(name, { nonce: Nonce });
    if (Fresh) this.digest();
    const leaves = this.entries.slice(0, Size).map(leafOf);
    const proof = (end: number | undefined, isOld: boolean) =>
      end ? prove(leaves, end, isOld).map((each) => each.toString('base64')) : [];
    if (name === 'GetLogProof')
      return { Inclusion: proof((Index ?? -1) + 1, false), Consistency: proof(OldSize, true) };
    const Note = signedNote({ origin, size: leaves.length, root: rootOf(leaves) });
    return { Account: ACCOUNT, Note, LogKey: keyOf(origin).text, First: this.first, Earlier: [] };
  }
}
