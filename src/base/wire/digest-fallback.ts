/** The reasons for which an engine or an HSM signs digests in JavaScript instead of OpenSSL. */
import { type Field, FrameError, u8 } from './codec.ts';

/** A reason is sent as its index, so add new ones at the end. */
const reasons = ['no-sandbox', 'binding-failed', 'self-test-failed'] as const;
export type DigestFallback = (typeof reasons)[number];

export const digestFallbackField: Field<DigestFallback> = {
  write: (writer, reason) => u8.write(writer, reasons.indexOf(reason)),
  read(reader) {
    const reason = reasons[u8.read(reader)];
    if (reason === undefined) throw new FrameError('an unknown reason for signing in JavaScript');
    return reason;
  },
};

/** The explanation of each reason, for the operator. */
export const digestFallbackTexts: Readonly<Record<DigestFallback, string>> = {
  'no-sandbox': 'it could not be started in a Landlock sandbox, or crashed there',
  'binding-failed': "it could not bind OpenSSL's functions",
  'self-test-failed': 'its self-test of OpenSSL failed',
};
