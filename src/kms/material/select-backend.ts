/**
 * Dispatches each use of a key to its backend: the engine, an HSM cluster or an external key store. No other
 * module makes this choice.
 */

import type { Kms } from '../dependencies.ts';
import type { BackendName, KeyBackend, MaterialHandle } from '../model/backend.ts';
import { reEncryptAcrossBackends } from './re-encrypt-across.ts';

type Backends = { readonly [Name in BackendName]: KeyBackend<Extract<MaterialHandle, { backend: Name }>> };

/**
 * Whether a backend can encrypt its reply to the `Recipient` of a request, such as a Nitro enclave. If the
 * backend cannot, the engine encrypts the reply.
 */
const canEncryptToRecipient: Readonly<Record<BackendName, boolean>> = {
  engine: true,
  hsm: false,
  external: true,
};

/** Returns a backend that dispatches each call to the backend that holds the material. */
export function selectBackend(backends: Backends, envelope: Kms['envelope']): KeyBackend {
  /** The cast is safe because each backend is passed only material of its own kind. */
  const backendOf = (material: MaterialHandle) => backends[material.backend] as KeyBackend;
  return {
    async use(material, request, call) {
      const used = await backendOf(material).use(material, request, call);
      if (
        canEncryptToRecipient[material.backend] ||
        !('recipient' in request) ||
        !('plaintext' in used.reply)
      )
        return used;
      const plaintext = await envelope(used.reply.plaintext as Uint8Array, request.recipient as Uint8Array);
      return { ...used, reply: { ...used.reply, plaintext } };
    },
    destroy: (material) => backendOf(material).destroy(material),
    reEncrypt(source, decryption, destination, encryption, call) {
      const request = [source, decryption, destination, encryption, call] as const;
      if (source.backend === destination.backend) return backendOf(source).reEncrypt(...request);
      return reEncryptAcrossBackends(backendOf(source), backendOf(destination), ...request);
    },
  };
}
