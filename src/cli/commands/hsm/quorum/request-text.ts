/**
 * Describes a request that needs the approval of several administrators (a quorum) of an HSM cluster. The
 * text is for the administrators who decide on the request.
 */

import { asWord, printable, unpadded } from '@lockholm/base/text/printable';
import type { KeyShown, PendingRequest } from '@lockholm/keys/hsm/client/oversight';
import { keyReference } from '../key/describe.ts';
import { EXPORT_RISK } from '../key/export-warning.ts';
import { modeDescription } from '../mode.ts';
import type { Recipient, ShownRequest } from './recipients.ts';

interface Wording {
  /** Completes the sentence "USER asks to". */
  readonly purpose: string;
  readonly details?: readonly string[];
  /** The risk of approving the request. */
  readonly risk: string;
}

/**
 * Quotes a key's label. The requester chooses labels, so a label must not be able to imitate other lines of
 * the output.
 */
const quoted = (label: string): string => unpadded(JSON.stringify(label));

/** Shows a key's original label, so that a renamed copy cannot pass for a harmless key. */
const firstNameText = (firstLabel: string): string =>
  firstLabel === '' ? 'its first name is NOT KNOWN' : `FIRST NAMED ${quoted(firstLabel)}`;

function keyText({ handle, label, firstLabel, owner, origin }: KeyShown): string {
  const renamed = firstLabel === label ? '' : `, ${firstNameText(firstLabel)}`;
  return `${quoted(label)} (${keyReference(handle)}, ${origin}, owned by ${owner}${renamed})`;
}

function publicKeyLines(fingerprint: string, found: Recipient = { type: 'unknown' }): readonly string[] {
  if (found.type === 'kms')
    return [
      `the KMS key ${asWord(found.keyArn)} at ${found.server}`,
      `That server made the public key with the SHA-256 ${fingerprint}.`,
      'Its operator gets the key. Its key policy decides who can use it, and can be changed without approval.',
    ];
  const { problem } = found;
  return [
    `UNKNOWN, with the public key whose SHA-256 is ${fingerprint}`,
    ...(problem === undefined
      ? ['Your account’s KMS has not made this public key.']
      : [
          `The audit log, which lists the public keys of KMS, was not read: ${printable(problem)}`,
          'To read it, add --profile with a profile that has the permission lockholm:ListEvents.',
        ]),
    'The holder may be the requester, who then gets the key UNENCRYPTED. Approve only if the intended recipient',
    'has told you this fingerprint directly: openssl pkey -pubin -in KEY.pem -outform DER | sha256sum',
  ];
}

/**
 * Describes a wrapping key. The wrapped key is protected only if no copy of the wrapping key can exist
 * outside the HSMs.
 */
function wrappingKeyLines(key: KeyShown, found: Recipient | undefined): readonly string[] {
  if (key.fingerprint !== '') return publicKeyLines(key.fingerprint, found);
  const staysInside = key.origin === 'generated' && key.neverExtractable;
  return [
    `the key ${keyText(key)}`,
    staysInside ? 'That key has never been extractable.' : 'That key may have copies outside the HSMs.',
  ];
}

/**
 * The warning for an unwrapped or derived key. Such a key has a new handle and label, so nothing shows which
 * key it came from.
 */
const MAY_BE_ANOTHER_KEY =
  'Its name proves nothing: it may have the value of ANY key that was wrapped or derived before.';

function exportWording(
  { key, mechanism, recipient }: PendingRequest['action'] & { type: 'export' },
  found: Recipient | undefined,
): Wording {
  const [who, ...more] =
    recipient === undefined ? ['the requester, UNENCRYPTED'] : wrappingKeyLines(recipient, found);
  return {
    purpose: `export the key ${keyText(key)}`,
    details: [
      ...(key.origin === 'unwrapped' || key.origin === 'derived' ? [MAY_BE_ANOTHER_KEY] : []),
      `Recipient: ${who}`,
      ...more,
      ...(recipient === undefined ? [] : [`Mechanism: ${mechanism}`]),
    ],
    risk: EXPORT_RISK,
  };
}

const ONE_PERSON_TWICE =
  'The requester knows this password, so could log in first, change it, and approve under two names.\n' +
  'Check afterwards that the intended person has chosen a password, and can log in.';

function wordingOf({ action, recipient }: ShownRequest): Wording {
  switch (action.type) {
    case 'export':
      return exportWording(action, recipient);
    case 'trustKey':
      return {
        purpose: `${action.trusted ? 'trust' : 'stop trusting'} a wrapping key`,
        details: wrappingKeyLines(action.key, recipient).map((line, i) =>
          i === 0 ? `Wrapping key: ${line}` : line,
        ),
        risk: 'Keys that need a trusted key can be exported only under such a key. Each export needs approval too.',
      };
    case 'createUser':
      return {
        purpose: `create the ${action.role} ${asWord(action.user)}`,
        risk:
          action.role === 'admin' ? ONE_PERSON_TWICE : 'The new user can create keys, and use shared ones.',
      };
    case 'deleteUser':
      return {
        purpose: `delete the ${action.role} ${asWord(action.user)}`,
        risk: 'That user can no longer log in.',
      };
    case 'changePassword':
      return {
        purpose: `set the password of the ${action.role} ${asWord(action.user)}`,
        risk:
          action.role === 'admin'
            ? ONE_PERSON_TWICE
            : `The requester can then use and delete the keys of ${asWord(action.user)}. An export still needs approval.`,
      };
    case 'approveMember':
      return {
        purpose: `let ${asWord(action.hsmId)} into the cluster`,
        details: [`Identity: ${action.identity}`],
        risk: 'The holder of this identity gets EVERY key. Compare it with lockholm hsm info on the machine of that HSM.',
      };
    case 'setMode':
      return { purpose: `make the cluster ${action.mode}`, risk: modeDescription[action.mode] };
    case 'setTamperAnswer':
      return {
        purpose: `set the response to an altered store to ${action.answer}`,
        risk: 'This decides whether an HSM with altered files erases them or halts.',
      };
    case 'setQuorum':
      return action.size === 1
        ? { purpose: 'turn the quorum off', risk: 'One person can then export keys.' }
        : {
            purpose: `set the quorum to ${action.size}`,
            risk: `Any ${action.size} administrators can then obtain every key.`,
          };
    case 'replaceUnlockCode':
      return {
        purpose: 'replace the unlock code',
        risk:
          'The new code is shown where the requester repeats the command. With a backup, it yields EVERY key, without\n' +
          'approval. Check that this happens on the machine of the unlock-code holder.',
      };
    case 'replaceClusterKey':
      return {
        purpose: 'replace the key that certifies the HSMs',
        risk: 'Clients that have pinned the present key must be given the new one.',
      };
  }
}

/** Returns how many administrators must still approve. */
export const missingApprovals = ({ needed, approvers }: PendingRequest): number =>
  Math.max(0, needed - approvers.length);

/** Formats a request: who asks for what, the risk, and who has approved. */
export function requestText(request: ShownRequest): string {
  const { id, user, approvers, needed, expires } = request;
  const { purpose, details = [], risk } = wordingOf(request);
  const names = approvers.length === 0 ? '' : ` (${approvers.join(', ')})`;
  return [
    `Request ${id}: ${user} asks to ${purpose}.`,
    ...details,
    ...risk.split('\n'),
    `Approvals: ${approvers.length} of ${needed}${names}. It expires at ${new Date(expires).toISOString()}.`,
  ].join('\n  ');
}
