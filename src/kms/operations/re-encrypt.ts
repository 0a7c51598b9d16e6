import type { ReEncryptRequest } from '@lockholm/base/aws/shapes/kms';
import { inheritExposures } from '../model/migration/key-ids.ts';
import { custom } from '../operation.ts';
import { type FoundKey, findKey, keyTarget, requireFound } from '../requests/find-key.ts';
import { type KeyRule, requireKey } from '../requests/key-rule.ts';
import {
  type CiphertextSource,
  findCiphertextSource,
  requireMaterial,
  requireUsableKey,
  type SourceRequest,
  sourceTarget,
} from './shared/ciphertext-source.ts';
import { decryptionRequest, encryptionRequest, explainSizeLimit } from './shared/encryption.ts';
import { hideDecryptionCause, throwDryRunSucceeded } from './shared/key-use.ts';
import { materialIdMember } from './shared/material-id-member.ts';

const destinationRule: KeyRule = { action: 'kms:ReEncryptTo', usage: 'ENCRYPT_DECRYPT', state: 'enabled' };

interface ReEncryptKeys {
  readonly source: CiphertextSource;
  readonly destination: FoundKey;
}

/**
 * Decrypts a ciphertext and encrypts it under another key. Both keys are authorized separately. The plaintext
 * passes through the API process only if the keys are in different backends (the engine and an HSM), in
 * different CloudHSM key stores, or in external key stores. Source: KMS API reference, "ReEncrypt".
 */
export const reEncrypt = custom<'ReEncrypt', ReEncryptKeys>('ReEncrypt', {
  action: 'kms:ReEncryptFrom',
  readOnly: true,
  audit: [
    'SourceKeyId',
    'DestinationKeyId',
    'SourceEncryptionAlgorithm',
    'DestinationEncryptionAlgorithm',
    'SourceEncryptionContext',
    'DestinationEncryptionContext',
    'DryRun',
    'DryRunModifiers',
  ],
  async find(input, call, kms) {
    const source = await findCiphertextSource(asDecrypt(input), call, kms);
    return { source, destination: await findKey(input.DestinationKeyId, 'any', call, kms) };
  },
  targets({ source, destination }, call) {
    const from = sourceTarget(source, 'kms:ReEncryptFrom');
    const to = keyTarget(destination, 'kms:ReEncryptTo', call);
    const staysUnderKey = from.resource === to.resource;
    return [
      {
        ...from,
        subject: { ...from.subject, staysUnderKey },
        members: {
          'kms:EncryptionAlgorithm': 'SourceEncryptionAlgorithm',
          'kms:EncryptionContext': 'SourceEncryptionContext',
        },
      },
      {
        ...to,
        subject: { ...to.subject, staysUnderKey },
        members: {
          'kms:EncryptionAlgorithm': 'DestinationEncryptionAlgorithm',
          'kms:EncryptionContext': 'DestinationEncryptionContext',
        },
      },
    ];
  },
  async run(input, call, { source, destination }, kms) {
    const {
      SourceEncryptionAlgorithm: sourceAlgorithm = 'SYMMETRIC_DEFAULT',
      DestinationEncryptionAlgorithm: algorithm = 'SYMMETRIC_DEFAULT',
    } = input;
    const sourceKey = requireUsableKey(source, 'ReEncryptFrom', call);
    const stored = requireFound(destination);
    requireKey(stored, destinationRule, algorithm, call);
    const target = stored.value;
    const how = encryptionRequest({ algorithm, context: input.DestinationEncryptionContext });
    // The ciphertext is absent only in a dry run with IGNORE_CIPHERTEXT.
    if (source.ciphertext === undefined) return throwDryRunSucceeded();
    const from = await requireMaterial(source, sourceKey, kms);
    const wanted = { algorithm: sourceAlgorithm, context: input.SourceEncryptionContext };
    if (input.DryRun === true) {
      await hideDecryptionCause(
        kms.backend.use(from, decryptionRequest(wanted, source.ciphertext, true), call),
        wanted.context,
      );
      return throwDryRunSucceeded();
    }
    const to = await kms.materials.current(target);
    const opened = decryptionRequest(wanted, source.ciphertext, false);
    const { ciphertext, uses } = await hideDecryptionCause(
      explainSizeLimit(kms.backend.reEncrypt(from, opened, to, how, call), target, algorithm),
      wanted.context,
    );
    call.record.uses.push(...uses);
    // If the source key was migrated, its former provider may know this plaintext. Record that on the
    // destination key, for the custody report.
    const inheritance = await inheritExposures(kms.rows, sourceKey, target);
    if (inheritance !== undefined) await call.commit(inheritance);
    return {
      CiphertextBlob: ciphertext,
      SourceKeyId: from.keyArn,
      KeyId: to.keyArn,
      SourceEncryptionAlgorithm: sourceAlgorithm,
      DestinationEncryptionAlgorithm: algorithm,
      ...materialIdMember(sourceKey, from.materialId, 'SourceKeyMaterialId'),
      ...materialIdMember(target, to.materialId, 'DestinationKeyMaterialId'),
      SourceKeyOrigin: sourceKey.origin,
      DestinationKeyOrigin: target.origin,
    };
  },
});

const asDecrypt = (input: ReEncryptRequest): SourceRequest => ({
  ...input,
  KeyId: input.SourceKeyId,
  EncryptionAlgorithm: input.SourceEncryptionAlgorithm,
  EncryptionContext: input.SourceEncryptionContext,
});
