/** The wording of the collector's notes and warnings. */

import { toIsoTime } from '@lockholm/custody-rules/basis';
import { factText } from '@lockholm/custody-rules/facts';
import { declareKeyHost, SECURE_ACCOUNT } from '@lockholm/custody-rules/server-vocabulary';
import type { Note, Warning } from '../../evaluate/results.ts';

/** Returns the paragraph for a note about a subject. */
export function noteText(note: Note): string {
  switch (note.kind) {
    case 'unexplained-read':
      return `This is a defect in Lockholm: ${note.origin} has read ${note.arn} under the present permissions, but the report finds no way for it to do so. Do not rely on a "No" about it, and please report this as SECURITY.md describes.`;
    case 'presigned-read':
      return `${note.arn} was read through a presigned URL, last at ${toIsoTime(note.last)}. That counts as a read by the signer; who used the URL is not known.`;
    case 'xks-key':
      return (
        `${note.arn} is an external key of ${note.proxies.join(', ')}. The provider that calls a proxy never has the key. It can ` +
        'use it on the proxy’s own ciphertexts while the key is enabled and its policy allows, and each use is logged. ' +
        'Conditions on xks: keys test what the provider says, so they do not stop the provider itself.'
      );
    case 'xks-use':
      return (
        `A provider used ${note.arn} through an XKS proxy from ${toIsoTime(note.first)} to ${toIsoTime(note.last)}. It may have kept ` +
        'the data keys of those calls, and disabling the key does not take them back.'
      );
    case 'content-provider':
      return (
        `The storage provider${note.endpoint === undefined ? '' : ` at ${note.endpoint}`} has had encrypted content since ${toIsoTime(note.since)}. ` +
        'It gets no names, metadata or keys, but learns sizes, and the times of writes, reads and deletions. ' +
        'It may keep whatever it ever saw: deleted content is unreadable only once all copies of its keys are gone.'
      );
    case 'migration':
      return `${note.source} ${note.because}. Rotating or changing the KMS key does not undo that.`;
  }
}

/** Returns the paragraph for a warning about the server. */
export function warningText(warning: Warning): string {
  switch (warning.kind) {
    case 'theft':
      return `The operator reported on ${toIsoTime(warning.reported)} that the seal and the data were stolen. The thief can act in an account until its owner runs: ${SECURE_ACCOUNT}`;
    case 'dev-folder':
      return (
        'This data folder was created with --dev. In that mode no signature is checked: everybody who could connect to it ' +
        'could read and change everything. No answer can rule out that somebody did.'
      );
    case 'server':
      return warning.message;
    case 'unreadable-audit-log':
      return 'Part of the audit log could not be read, so keys may have handed out more than is counted here.';
    case 'local-key-host':
      return `The key host ${warning.host} is on the server’s own machine, so it protects nothing.`;
    case 'undeclared-key-host':
      return `The key host ${warning.host} is not declared, so it counts as the server’s machine, and as subject to every jurisdiction. The operator must declare who rents it out or houses it, or "nobody": ${declareKeyHost(warning.host, 'NAME')}`;
    case 'seal-on-server':
      return 'A copy of a seal may be on the server’s machine, so the key host protects nothing yet.';
    case 'root-key-was-on-server':
      return 'The present root key has been on the server’s machine, so the key host protects only material that is created after the next rotation of the seal.';
    case 'invalid-declaration':
      return invalidDeclarationText(warning);
  }
}

function invalidDeclarationText({
  written,
  because,
  effectiveFact,
}: Extract<Warning, { kind: 'invalid-declaration' }>): string {
  const worst =
    effectiveFact && (effectiveFact.fact === 'jurisdiction' ? 'every jurisdiction' : factText(effectiveFact));
  const instead = worst === undefined ? 'It does not count' : `It counts as ${worst}`;
  return `The declaration ${factText(written)} is not accepted as written: ${because}. ${instead}.`;
}
