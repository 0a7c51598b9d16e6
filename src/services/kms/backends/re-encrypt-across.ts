import type { DecryptionRequest, EncryptionRequest, KeyBackend } from '../backend.ts';

type Uses<Handle> = Pick<KeyBackend<Handle>, 'use'>;

/** Re-encrypts between keys held in different places. The plaintext passes through this process and is then erased. */
export async function reEncryptAcrossBackends<Source, Destination>(
  from: Uses<Source>,
  to: Uses<Destination>,
  source: Source,
  decryption: DecryptionRequest,
  destination: Destination,
  encryption: EncryptionRequest,
): ReturnType<KeyBackend['reEncrypt']> {
  const decrypted = await from.use(source, decryption);
  const { plaintext } = decrypted.reply;
  try {
    const encrypted = await to.use(destination, { ...encryption, plaintext });
    return { ciphertext: encrypted.reply.ciphertext, uses: [decrypted.use, encrypted.use] };
  } finally {
    plaintext.fill(0);
  }
}
