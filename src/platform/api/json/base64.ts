/** Decodes standard base64 with padding (RFC 4648, section 4). Only the canonical encoding is accepted. */

const LAST_BEFORE_TWO_PADS = /[AQgw]==$/;
const LAST_BEFORE_ONE_PAD = /[AEIMQUYcgkosw048]=$/;

/** Returns the decoded bytes, or AWS's error message as a string. */
export function decodeBase64(text: string): Buffer | string {
  if (text.length % 4 !== 0) {
    return `Base64 encoded length is expected a multiple of 4 bytes but found: ${text.length}`;
  }
  const pads = text.endsWith('==') ? 2 : text.endsWith('=') ? 1 : 0;
  const bytes = Buffer.from(text, 'base64');
  // Buffer skips invalid characters, which the length check detects. It also accepts the two base64url
  // characters, so check for those explicitly.
  if (bytes.length !== (text.length / 4) * 3 - pads || text.includes('-') || text.includes('_')) {
    return 'Invalid Base64 character';
  }
  const canonical = pads === 0 || (pads === 1 ? LAST_BEFORE_ONE_PAD : LAST_BEFORE_TWO_PADS).test(text);
  return canonical ? bytes : 'Invalid last non-pad Base64 character dectected';
}
