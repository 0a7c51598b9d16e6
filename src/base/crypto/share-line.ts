/**
 * Matches a decrypted Shamir share of the server's seal, and captures its slot, share holder and value
 * (docs/internals/formats/seal-file.md).
 */
export const SHARE_LINE = /^lockholm-share-v1 (quorum-[0-9]{1,9}) ([a-z0-9._@-]{1,64}) (\S{1,100})$/;

export const NOT_A_SHARE = 'This is not a decrypted share, which begins with lockholm-share-v1.';
