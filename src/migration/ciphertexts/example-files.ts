/** Extracts the KMS-wrapped data key from a file that Lockholm's examples wrote. See examples/formats.md. */
import { countOf, type Findings, NOTHING, startsWith } from './blob.ts';

const BINARY = 'LKFILE1\n';
const SHELL = 'LKSHELL1\n';

/**
 * Returns the file's wrapped key, if any. Neither format stores the KMS key's name or the encryption context.
 */
export function parseExampleFile(content: Buffer): Findings {
  if (!startsWith(content, BINARY) && !startsWith(content, SHELL)) return NOTHING;
  const ciphertext = wrappedKeyOf(content);
  const blobs = ciphertext === undefined ? [] : [{ ciphertext, context: {}, keyName: undefined }];
  return { blobs, isPartial: countExampleHeaders(content) > blobs.length };
}

/** Counts the headers of both formats anywhere in the content. */
export const countExampleHeaders = (content: Buffer): number =>
  countOf(content, BINARY) + countOf(content, SHELL);

function wrappedKeyOf(content: Buffer): Buffer | undefined {
  if (startsWith(content, SHELL)) {
    const end = content.indexOf('\n', SHELL.length);
    return end < 0 ? undefined : Buffer.from(content.toString('latin1', SHELL.length, end), 'base64');
  }
  const start = BINARY.length + 2;
  if (content.length < start) return undefined;
  const end = start + content.readUInt16BE(BINARY.length);
  return end > content.length ? undefined : content.subarray(start, end);
}
