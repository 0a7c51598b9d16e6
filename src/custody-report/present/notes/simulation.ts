/** Describes the changes that a what-if custody question simulates. */

import type { WhatIf } from '@lockholm/base/aws/shapes/lockholm/custody';
import type { Circumstances, FoundSubject, QuestionOptions } from '../../evaluate/results.ts';

/**
 * Returns a sentence for each simulated change, even if it has no effect on the subject. The sentences must
 * be short enough to fit beside an answer.
 */
function simulatedSentences(
  whatIf: readonly WhatIf[],
  { keys }: FoundSubject,
  { holdings }: Circumstances,
): readonly string[] {
  const isExported = keys.some(({ isSupposed, materials }) => isSupposed && materials[0]?.sourceHsms.length);
  const sentences: Readonly<Record<WhatIf, string>> = {
    'own-hsms': 'The data has a new key, in HSMs on another machine of yours. Nobody kept an earlier copy.',
    disconnected: holdings.some(({ cluster }) => cluster.store)
      ? 'The key store is disconnected.'
      : keys.some(({ externalStore }) => externalStore)
        ? 'Disconnecting changes no answer: the server can reconnect.'
        : 'Disconnecting changes nothing without a key store.',
    exported: isExported ? 'The key is exported to KMS.' : 'Exporting changes nothing without HSMs.',
  };
  return Object.entries(sentences).flatMap(([name, text]) => (whatIf.includes(name as WhatIf) ? text : []));
}

/** Returns the details of what was simulated, which are shown with the proof. */
export function simulatedNotes(whatIf: readonly WhatIf[], { disk }: FoundSubject): readonly string[] {
  const notes: Readonly<Record<WhatIf, readonly string[]>> = {
    'own-hsms': [
      'Only you control the machine of the hypothetical HSMs, and their secrets are never on the server.',
      disk
        ? 'Your earlier volumes, snapshots and their backups are erased, and the new volume is neither attached nor shared.'
        : 'All earlier copies and their backups are erased. Policies and grants stay as they are.',
      'Whoever can read the data today may have kept a copy. This answer does not cover such copies.',
    ],
    disconnected: [
      'Disconnected HSMs have discarded the server’s password. The server keeps that of an external key store.',
    ],
    exported: ['A real custom key store does not allow an export to KMS.'],
  };
  return whatIf.flatMap((change) => notes[change]);
}

/** Returns a sentence for each way in which a question differs from the real server. */
export function supposedSentences(
  { whatIf = [], isStopped, viewer }: QuestionOptions,
  found: FoundSubject,
  circumstances: Circumstances,
): readonly string[] {
  // A question about an encryption option names no account, so the answer states which one was used.
  const isAccountUnnamed = circumstances.isNewKey && viewer === undefined;
  return [
    ...(isAccountUnnamed ? [`The key is new, and belongs to account ${found.account}.`] : []),
    ...simulatedSentences(whatIf, found, circumstances),
    ...(isStopped ? ['The server is switched off.'] : []),
  ];
}
