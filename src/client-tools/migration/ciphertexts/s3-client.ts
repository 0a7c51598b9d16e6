/**
 * Finds the wrapped key of an object of the Amazon S3 Encryption Client (its specification, "Content
 * Metadata"). The client stores the same fields either in the object's metadata, or as JSON in an instruction
 * file.
 */
import { decodeWords } from '../../../server/platform/api/rest-xml/encoded-words.ts';
import { asContext, type FoundBlob, readJson, startsWith } from './blob.ts';

/** The client adds this name to the encryption context, with the algorithm of the content. */
export const CONTENT_ALGORITHM = 'aws:x-amz-cek-alg';
const MAX_INSTRUCTION_BYTES = 64 * 1024;

type Members = Readonly<Record<string, string>>;

export function parseClientMetadata(metadata: Members): readonly FoundBlob[] {
  // Decode each value, because S3 returns metadata that is not ASCII as RFC 2047 encoded words.
  return blobsOf(metadata, (value) => Buffer.from(decodeWords(value), 'latin1').toString());
}

export function parseInstructionFile(content: Buffer): readonly FoundBlob[] {
  if (content.length > MAX_INSTRUCTION_BYTES || !startsWith(content, '{') || !content.includes('"x-amz-'))
    return [];
  return blobsOf(asContext(readJson(content.toString())) ?? {}, (value) => value);
}

function blobsOf(members: Members, decode: (value: string) => string): readonly FoundBlob[] {
  // Version 3 of the format uses short member names, and the wrapping algorithm `12` means `kms+context`.
  const isShort = members['x-amz-w'] === '12';
  if (!isShort && !['kms', 'kms+context'].includes(members['x-amz-wrap-alg'] ?? '')) return [];
  const wrapped = members[isShort ? 'x-amz-3' : 'x-amz-key-v2'];
  if (wrapped === undefined) return [];
  const context = asContext(readJson(decode(members[isShort ? 'x-amz-t' : 'x-amz-matdesc'] ?? '{}')));
  return [{ ciphertext: Buffer.from(wrapped, 'base64'), context, keyName: undefined }];
}
