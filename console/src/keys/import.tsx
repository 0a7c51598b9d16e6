/**
 * The dialog that imports key material into a KMS key. The browser reads and wraps the material, and never
 * sends it in plaintext.
 */

import Alert from '@cloudscape-design/components/alert';
import Checkbox from '@cloudscape-design/components/checkbox';
import FileUpload from '@cloudscape-design/components/file-upload';
import FormField from '@cloudscape-design/components/form-field';
import { useState } from 'react';
import { isKeyPair, keySpecs } from '../../../src/base/aws/key-specs.ts';
import { hasCode } from '../api/error.ts';
import { type ImportKeyMaterialRequest, type ImportType, type KeySpec, kms } from '../api/kms.ts';
import { useSnapshot } from '../buckets/dialog-hooks.tsx';
import { wholeNumberError } from '../components/checks.ts';
import { type DialogProps, staleError, useOpenedWith } from '../components/dialogs.tsx';
import { TextField } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { Loaded } from '../components/loaded.tsx';
import { notify } from '../components/notifications.tsx';
import { Time } from '../components/time.tsx';
import { type ImportTarget, reimportTarget } from './expiry.ts';
import type { KeyProps } from './key.tsx';
import { toPkcs8 } from './pem.ts';
import { type Wrapping, wrapMaterial, wrappingFor } from './wrap.ts';

const DAY_MS = 86_400_000;
/** The most that RSA-OAEP with SHA-256 can encrypt under a 4096-bit wrapping key. */
const MAX_OAEP_BYTES = 446;

/**
 * Returns the valid size range in bytes, and a description of the expected file. The server checks the
 * content.
 */
function formatOf(spec: KeySpec): { readonly min: number; readonly max: number; readonly text: string } {
  const { family, size } = keySpecs[spec];
  // A file in PEM may also have certificates.
  if (isKeyPair(spec))
    return { min: 32, max: 32_768, text: 'an unencrypted private key, in PEM or as PKCS #8 in DER' };
  if (family === 'hmac') return { min: size / 8, max: 128, text: `${size / 8} to 128 random bytes` };
  return { min: 32, max: 32, text: 'exactly 32 random bytes' };
}

/**
 * The import dialog. Without a `type`, KMS expects the key's first material, or material that the key had
 * before, which keeps its expiry unless the user changes it. `materialId` is the material that the user
 * selected.
 */
export function ImportDialog({
  metadata,
  type,
  materialId,
  onClose,
}: KeyProps & DialogProps & { readonly type?: ImportType; readonly materialId?: string | undefined }) {
  const { KeyId, KeySpec = 'SYMMETRIC_DEFAULT' } = metadata;
  const [file, setFile] = useState<File>();
  const selectedId = useOpenedWith(materialId);
  const loadTarget = async (signal?: AbortSignal): Promise<ImportTarget> =>
    type ? {} : reimportTarget(KeyId, selectedId, signal);
  const target = useSnapshot(loadTarget);
  const { KeyMaterialId, ValidTo: currentExpiry, isUnknown = false, enablesKey } = target.data ?? {};
  const [chosenExpires, setExpires] = useState<boolean>();
  const [typedDays, setDays] = useState<string>();
  // An unknown expiry cannot be kept, so the user has to enter a period or clear the checkbox.
  const mayHaveExpiry = isUnknown || currentExpiry !== undefined;
  const expires = chosenExpires ?? mayHaveExpiry;
  const days = typedDays ?? (mayHaveExpiry ? '' : '90');
  const keepsExpiry = currentExpiry !== undefined && days === '';
  const [now] = useState(Date.now);
  const { min, max, text } = formatOf(KeySpec);
  const fileError =
    file &&
    (file.size < min || file.size > max) &&
    `This file has ${file.size} ${file.size === 1 ? 'byte' : 'bytes'}. It must contain ${text}.`;
  const periodError = expires && !keepsExpiry && wholeNumberError(days, 1, 365);
  const parameters = { KeyId, WrappingAlgorithm: wrappingFor(KeySpec), WrappingKeySpec: 'RSA_4096' } as const;
  const validTo = keepsExpiry ? currentExpiry : now + Number(days) * DAY_MS;
  const request: ImportKeyMaterialRequest = {
    KeyId,
    ImportToken: new Uint8Array(),
    EncryptedKeyMaterial: new Uint8Array(),
    ImportType: type,
    KeyMaterialId,
    ExpirationModel: expires ? 'KEY_MATERIAL_EXPIRES' : 'KEY_MATERIAL_DOES_NOT_EXPIRE',
    ValidTo: expires && !periodError ? validTo : undefined,
  };

  async function submit(): Promise<void> {
    const { PublicKey, ImportToken } = await kms.call('GetParametersForImport', parameters);
    if (!file || !PublicKey || !ImportToken) throw new Error('The server returned no wrapping key.');
    const content = new Uint8Array(await file.arrayBuffer());
    const material = isKeyPair(KeySpec) ? toPkcs8(content, KeySpec) : content;
    if (parameters.WrappingAlgorithm === 'RSAES_OAEP_SHA_256' && material.length > MAX_OAEP_BYTES)
      throw new Error(`The file is too large for a key of ${KeySpec}. It must contain ${text}.`);
    const EncryptedKeyMaterial = await wrapMaterial(
      parameters.WrappingAlgorithm,
      PublicKey,
      material,
    ).finally(() => {
      material.fill(0);
      content.fill(0);
    });
    if (JSON.stringify(await loadTarget()) !== JSON.stringify(target.data)) throw staleError('The key');
    await kms
      .call('ImportKeyMaterial', { ...request, ImportToken, EncryptedKeyMaterial })
      .catch((error: unknown) => {
        if (KeyMaterialId === undefined || !hasCode(error, 'IncorrectKeyMaterialException')) throw error;
        throw new Error(
          'The file is not this material. To reimport another one, select it in the table first.',
        );
      });
    notify('The key material was imported. Keep your own copy of it.');
  }

  const command = [
    `${kms.command('GetParametersForImport', parameters)} \\\n  --query '[PublicKey,ImportToken]' --output text > parameters.txt`,
    'cut -f1 parameters.txt | openssl base64 -d -A > wrapping-key.der',
    'cut -f2 parameters.txt | openssl base64 -d -A > import-token.bin',
    ...wrapCommands[parameters.WrappingAlgorithm],
    kms.command('ImportKeyMaterial', request),
  ];
  return (
    <ActionModal
      title="Import key material"
      size="large"
      submitText="Wrap and import"
      command={command}
      onSubmit={submit}
      onClose={onClose}
      disabled={!file || target.data === undefined || Boolean(fileError) || Boolean(periodError)}
    >
      <div>
        Your browser encrypts the file under a wrapping key from KMS, and sends only the result. Importing
        does not keep the key from the server's operator: KMS decrypts and stores it.
      </div>
      {target.data === undefined && <Loaded query={target}>{() => null}</Loaded>}
      {KeyMaterialId && <div className="wide-cell">This reimports the material {KeyMaterialId}.</div>}
      <FormField
        label="Key material"
        description={`The file must contain ${text}. The equivalent command reads it from key-material.bin${isKeyPair(KeySpec) ? ', in DER' : ''}.`}
      >
        <FileUpload
          value={file ? [file] : []}
          onChange={({ detail }) => setFile(detail.value[0])}
          errorText={fileError}
          i18nStrings={{
            uploadButtonText: () => 'Choose file',
            dropzoneText: () => 'Drop the file here',
            removeFileAriaLabel: () => 'Remove the file',
          }}
        />
      </FormField>
      {isUnknown && (
        <Alert type="warning">
          You may not list this key’s materials, so their expiries are unknown. Your choice below replaces the
          expiry of the material that you import.
        </Alert>
      )}
      <Checkbox
        checked={expires}
        onChange={({ detail }) => setExpires(detail.checked)}
        description="KMS then deletes it, and the key stops working until you import it again."
      >
        The material expires
      </Checkbox>
      {enablesKey && (
        <Alert type="warning">
          Once the key has all its material, KMS enables it, even if it was disabled before.
          {!expires && ' The material will never expire, even if it had an expiry before.'}
        </Alert>
      )}
      {currentExpiry !== undefined && !expires && (
        <Alert type="warning">
          This removes the material’s expiry on <Time value={currentExpiry} />.
        </Alert>
      )}
      {expires && (
        <TextField
          type="number"
          label="Days until it expires"
          description={
            currentExpiry !== undefined && (
              <>
                Leave this empty to keep the current expiry, <Time value={currentExpiry} />.
              </>
            )
          }
          constraintText="From 1 to 365."
          errorText={periodError}
          value={days}
          onChange={setDays}
        />
      )}
    </ActionModal>
  );
}

const oaepCommand = (input: string): string =>
  [
    `openssl pkeyutl -encrypt -in ${input} -out encrypted-key-material.bin`,
    '-pubin -keyform DER -inkey wrapping-key.der -pkeyopt rsa_padding_mode:oaep',
    '-pkeyopt rsa_oaep_md:sha256 -pkeyopt rsa_mgf1_md:sha256',
  ].join(' \\\n  ');

const wrapCommands: Readonly<Record<Wrapping, readonly string[]>> = {
  RSAES_OAEP_SHA_256: [oaepCommand('key-material.bin')],
  RSA_AES_KEY_WRAP_SHA_256: [
    '(umask 077; openssl rand -out aes-key.bin 32)',
    oaepCommand('aes-key.bin'),
    `openssl enc -id-aes256-wrap-pad -iv A65959A6 -in key-material.bin \\\n  -K "$(od -An -v -tx1 aes-key.bin | tr -d ' \\n')" >> encrypted-key-material.bin`,
    'rm aes-key.bin',
  ],
};
