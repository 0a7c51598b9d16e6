import type { DecryptionRequest, EncryptionRequest, KeyBackend, UseCause } from '../model/backend.ts';

type Uses<Handle> = Pick<KeyBackend<Handle>, 'use'>;

/**
 * Re-encrypts between keys that are held in different places, such as the engine and an HSM. The plaintext
 * passes through this process and is then erased.
 */
export async function reEncryptAcrossBackends<Source, Destination>(
  from: Uses<Source>,
  to: Uses<Destination>,
  source: Source,
  decryption: DecryptionRequest,
  destination: Destination,
  encryption: EncryptionRequest,
  call: UseCause,
): ReturnType<KeyBackend['reEncrypt']> {
  const decrypted = await from.use(source, decryption, call);
  const { plaintext } = decrypted.reply;
  try {
    const encrypted = await to.use(destination, { ...encryption, plaintext }, call);
    return { ciphertext: encrypted.reply.ciphertext, uses: [decrypted.use, encrypted.use] };
  } catch (error) {
    // Record the decryption although the call fails. An HSM numbers each use of a key, and the numbers in the
    // audit log would otherwise show a gap.
    call.record.uses.push(decrypted.use);
    throw error;
  } finally {
    plaintext.fill(0);
  }
}
