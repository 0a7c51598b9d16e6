/** The only module that chooses between the engine and the HSMs. */
import type { HsmMaterial, KeyBackend, MaterialHandle, TokenMaterial } from '../backend.ts';
import type { Kms } from '../kms.ts';
import { reEncryptAcrossBackends } from './re-encrypt-across.ts';

/** Returns a backend that dispatches each call to the backend that holds the material. */
export function selectBackend(
  engine: KeyBackend<TokenMaterial>,
  hsm: KeyBackend<HsmMaterial>,
  envelope: Kms['envelope'],
): KeyBackend {
  /** The cast is safe because each backend is passed only material of its own kind. */
  const backendOf = (material: MaterialHandle) =>
    (material.backend === 'engine' ? engine : hsm) as unknown as KeyBackend;
  return {
    async use(material, request) {
      const used = await backendOf(material).use(material, request);
      // HSMs cannot encrypt to a recipient, so the engine does it for them.
      if (material.backend === 'engine' || !('recipient' in request) || !('plaintext' in used.reply))
        return used;
      const plaintext = await envelope(used.reply.plaintext as Uint8Array, request.recipient as Uint8Array);
      return { ...used, reply: { ...used.reply, plaintext } };
    },
    destroy: (material) => backendOf(material).destroy(material),
    reEncrypt(source, decryption, destination, encryption) {
      const request = [source, decryption, destination, encryption] as const;
      if (source.backend === destination.backend) return backendOf(source).reEncrypt(...request);
      return reEncryptAcrossBackends(backendOf(source), backendOf(destination), ...request);
    },
  };
}
