/** Lists the stolen secrets that a restore cannot replace, because another system issues or checks them. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import { machineKinds } from '@lockholm/platform/machines/kinds';
import { hostsIn } from '@lockholm/settings/machine-entries';
import type { Settings } from '@lockholm/settings/settings';
import { hideProxyCredentials } from '../../setup/proxy.ts';
import { recoveryFiles } from '../../setup/recovery-folder.ts';
import type { RestoreDraft } from '../plan.ts';

/**
 * Returns one line for each secret, with its remediation. A secret file counts as replaced, and is left out,
 * if it differs from the old server's copy in the recovery folder. Call this before the restore changes
 * either file.
 */
export function findStolenSecrets({ settings, recovery }: RestoreDraft): readonly string[] {
  const isReplaced = (name: keyof Settings): boolean => {
    const file = recoveryFiles(settings).find(({ setting }) => setting === name);
    if (file === undefined || !existsSync(file.path)) return false;
    const copy = join(recovery, file.copy);
    return existsSync(copy) && !readFileSync(copy).equals(readFileSync(file.path));
  };
  const ofBucket = (url: string | null, name: 'backupCredentials' | 'objectsCredentials') =>
    url !== null &&
    isBucketUrl(url) &&
    !isReplaced(name) &&
    `The access key of the bucket ${url}. Replace it at the provider, and in ${settings[name] ?? 'the service’s environment'}.`;
  const ofCertificate = (name: 'tlsKey' | 'xksTlsKey') =>
    settings[name] !== null &&
    !isReplaced(name) &&
    `The TLS private key ${settings[name]}. Revoke its certificate, and install one with a new key.`;
  const ofProxy = (key: 'https-proxy' | 'http-proxy', url: string | null) =>
    url !== null &&
    hideProxyCredentials({ [key]: url })[key] !== url &&
    `The password in the setting ${key}. Change it at the proxy, and in that setting.`;
  return [
    ofBucket(settings.backup, 'backupCredentials'),
    ofBucket(settings.objects, 'objectsCredentials'),
    settings.store !== null &&
      !isReplaced('storePasswordFile') &&
      `The credentials of the database. Change them in PostgreSQL, and in ${settings.storePasswordFile ?? 'the setting store'}.`,
    ofCertificate('tlsKey'),
    ofCertificate('xksTlsKey'),
    ofProxy('https-proxy', settings.httpsProxy),
    ofProxy('http-proxy', settings.httpProxy),
    settings.sealCommand !== null &&
      'Any key or password that the program of seal-command uses. Change it where it is checked.',
    settings.sealPkcs11 !== null && 'The PIN of the device of seal-pkcs11. Change it on the device.',
    settings.devices.length > 0 &&
      'The PINs of the hardware HSMs in the setting devices. Change them on the devices.',
    settings.init !== null && `Any secrets in ${settings.init}. Replace them there.`,
    ...hostsIn(settings).map(
      ({ kind, address }) =>
        `The pre-shared key of the ${machineKinds[kind].title} ${address}. Replace it: docs/operations/incident-response.md#secrets-that-you-replace-yourself`,
    ),
  ].filter((line) => line !== false);
}
