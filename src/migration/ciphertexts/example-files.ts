/** Extracts the KMS-wrapped data key from a file that Lockholm's examples wrote. See examples/formats.md. */
import { countOf, type Findings, startsWith } from './blob.ts';

const BINARY = 'LKFILE1\n';
const SHELL = 'LKSHELL1\n';
/** Matches that header after an editor has changed its line end, but not a script that only names it. */
const SHELL_WITH_KEY = /LKSHELL1\s{1,40}[A-Za-z0-9+/]{32}/g;

/**
 * Returns the file's wrapped key, if any. Neither format stores the KMS key's name or the encryption context.
 */
export function parseExampleFile(content: Buffer): Findings {
  const hasHeader = startsWith(content, BINARY) || startsWith(content, SHELL);
  const ciphertext = hasHeader ? wrappedKeyOf(content) : undefined;
  const blobs = ciphertext === undefined ? [] : [{ ciphertext, context: {}, keyName: undefined }];
  return { blobs, isPartial: Math.max(Number(hasHeader), countExampleHeaders(content)) > blobs.length };
}

/** Counts the headers of both formats anywhere in the content. */
export const countExampleHeaders = (content: Buffer): number =>
  countOf(content, BINARY) + (content.toString('latin1').match(SHELL_WITH_KEY)?.length ?? 0);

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
