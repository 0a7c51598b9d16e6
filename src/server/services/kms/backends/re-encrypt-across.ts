import type { DecryptionRequest, EncryptionRequest, KeyBackend, UseCause } from '../backend.ts';

type Uses<Handle> = Pick<KeyBackend<Handle>, 'use'>;

/**
 * Re-encrypts between keys held in different places. The plaintext passes through this process and is then
 * erased.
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
    // The source backend has counted this use. Record it, or the counters in the audit log would show a gap.
    call.record.uses.push(decrypted.use);
    throw error;
  } finally {
    plaintext.fill(0);
  }
}
