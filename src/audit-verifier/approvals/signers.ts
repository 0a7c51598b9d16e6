/**
 * Verifies that the right people signed a request for an operator's action, or a reviewer's finding on that
 * action. The server runs these checks before it acts, and a tenant repeats them on the audit log. Every
 * refusal is an ApprovalRefusedException.
 *
 * The *statement* is the signed description of the action. The *rules* list who may sign, and the *quorum* of
 * approvals that each kind of action needs.
 */

import { findSshSigner, sshFingerprint } from '@lockholm/base/crypto/ssh-signature';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import { type ApprovedAction, dateProblem, type Signed, type Statement } from './actions.ts';
import { isSamePerson, mayApprove, meetsQuorum, quorumFor, refused } from './quorum.ts';
import { type Person, quorumText, type Rules } from './rules.ts';
import { type SignedFile, signedText } from './signed-file.ts';

/** What a request is checked against. */
export interface Expectation {
  /** The members of the statement that the server and the call determine. */
  readonly subject: Pick<Statement, 'server' | 'log' | 'action' | 'operation' | 'input' | 'rules'>;
  /** The rules in force. Undefined only for the request that sets the first rules. */
  readonly rules: Rules | undefined;
  /** The proposed rules, if the request changes them. */
  readonly newRules: Rules | undefined;
  /** Milliseconds since the Unix epoch. */
  readonly now: number;
}

/**
 * Verifies a request's subject, expiry, signatures and quorum. Returns who signed it, and which of them
 * approved it.
 */
export function verifyRequest(
  file: SignedFile,
  expected: Expectation,
): Pick<ApprovedAction, 'signatures' | 'approvers'> {
  const { statement } = file;
  const { rules, newRules } = expected;
  if (file.finding !== undefined) throw refused('This file is a finding, not a request.');
  requireSubject(statement, expected);

  const members = (rules ?? newRules)?.people ?? [];
  const newcomers = newRules?.people.filter((person) => !hasKeyOf(rules?.people ?? [], person)) ?? [];
  const signatures = identifySigners(file, [...members, ...newcomers]);
  if (statement.rules !== expected.subject.rules)
    throw refused('The rules have changed since this request was made. Make a new request.');

  const signers = members.filter((person) => hasKeyOf(signatures, person));
  const approvers = signers.filter(({ name }) => name !== statement.requester);
  if (approvers.length === signers.length)
    throw refused(`The requester, ${statement.requester}, has not signed.`);
  const missing = newcomers.filter((person) => !hasKeyOf(signatures, person));
  if (missing.length > 0) throw refused(`Every new key must sign the rules. Missing: ${namesOf(missing)}.`);
  if (rules !== undefined) {
    requireQuorum(statement, approvers, rules);
    requireOutsideReviewer(signers, newRules ?? rules);
  }
  return { signatures, approvers: approvers.map(({ name }) => name) };
}

/**
 * Verifies that one reviewer who took no part in the action signed the finding, and returns that signature.
 */
export function verifyFinding(
  file: SignedFile,
  { statement, signatures, approvers }: ApprovedAction,
  { people }: Rules,
): Signed {
  if (canonicalJson(file.statement) !== canonicalJson(statement))
    throw refused('The finding does not describe the action that was run.');
  const [signer, ...others] = identifySigners(file, people);
  if (signer === undefined || others.length > 0)
    throw refused('A finding needs the signature of one reviewer.');
  if (!hasKeyOf(people.filter(isReviewer), signer)) throw refused(`${signer.name} is not a reviewer.`);
  const involved = signatures.filter(({ name }) => name === statement.requester || approvers.includes(name));
  if (involved.some((person) => isSamePerson(person, signer)))
    throw refused(`${signer.name} took part in the action, so another reviewer must review it.`);
  return signer;
}

type Keyed = Pick<Person, 'sshKey'>;
const hasKeyOf = (all: readonly Keyed[], one: Keyed): boolean =>
  all.some(({ sshKey }) => sshKey === one.sshKey);
const REMOVE = 'Remove that signature from the list "signatures" in the file. The others stay valid.';
const namesOf = (people: readonly Person[]): string => people.map(({ name }) => name).join(', ') || 'none';
const isReviewer = ({ roles }: Person): boolean => roles.includes('reviewer');
const callOf = ({ action, operation, input }: Expectation['subject']): string =>
  canonicalJson([action, operation, input]);

function requireSubject(statement: Statement, { subject, now }: Expectation): void {
  if (statement.server !== subject.server)
    throw refused(`This request is for another server: ${statement.server}, not ${subject.server}.`);
  if (statement.log !== subject.log)
    throw refused(
      'The server was restored since this request was made, so it may have been run already. Make a new request.',
    );
  const problem = dateProblem(statement, now);
  if (problem !== undefined) throw refused(`${problem} Make a new request.`);
  if (callOf(statement) !== callOf(subject)) throw refused('The call differs from the one in the request.');
}

function identifySigners(file: SignedFile, people: readonly Person[]): readonly Signed[] {
  const signed = signedText(file);
  const signers: Signed[] = [];
  for (const [i, signature] of file.signatures.entries()) {
    const sshKey = findSshSigner(signature, ...signed);
    if (sshKey === undefined)
      throw refused(`Signature ${i + 1} is invalid: the file was changed after it was signed.`);
    const person = people.find((one) => one.sshKey === sshKey);
    if (person === undefined)
      throw refused(
        `Signature ${i + 1} is by a key that is not in the rules, or no longer: ${sshFingerprint(sshKey)}. ${REMOVE}`,
      );
    if (hasKeyOf(signers, person)) throw refused(`${person.name} signed twice. Each person counts once.`);
    signers.push({ name: person.name, sshKey, signature });
  }
  return signers;
}

function requireQuorum({ action, requester }: Statement, approvers: readonly Person[], rules: Rules): void {
  const quorum = quorumFor(rules, action);
  const outsider = approvers.find((person) => !mayApprove(person, quorum));
  if (outsider !== undefined) throw refused(`${outsider.name} has no role that may approve this. ${REMOVE}`);
  if (!meetsQuorum(approvers, quorum))
    throw refused(
      `Too few approvals: this needs ${quorumText(quorum)}, and has ${namesOf(approvers)}. ` +
        `The requester's own signature (${requester}) does not count.`,
    );
}

function requireOutsideReviewer(signers: readonly Person[], { people }: Rules): void {
  if (people.filter(isReviewer).every((reviewer) => signers.some((signer) => isSamePerson(signer, reviewer))))
    throw refused('Every reviewer has signed, so the action could not be reviewed. One must stay out of it.');
}
