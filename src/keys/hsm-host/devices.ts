/**
 * Parses the file that the setting `devices` names. It lists the PKCS #11 tokens (hardware HSMs) in which
 * clusters may keep their keys (docs/kms/hardware-hsms.md).
 */
import { hash } from 'node:crypto';
import { isAbsolute } from 'node:path';
import { DEVICE_NAME } from '@lockholm/base/aws/device-tag';
import { readTextFileSync } from '@lockholm/base/files/text-file';
import { parseAccountId } from '@lockholm/base/ids';
import { didYouMean } from '@lockholm/base/text/did-you-mean';
import { parseYaml } from '@lockholm/base/text/yaml';
import type { TokenSettings } from '../pkcs11/token.ts';

export interface Device extends TokenSettings {
  readonly name: string;
  /** The only account whose clusters may use this token. */
  readonly account: string;
}

/** The settings that an entry of the file may have. */
const KEYS = ['module', 'token', 'account', 'parameters', 'environment'];

const isMap = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Reads and checks the file. It loads no module. Throws an Error that says what is wrong. */
export function readDevices(path: string): readonly Device[] {
  // Every value is read as a string, so that an account id keeps its leading zeros.
  const all = parseYaml(readTextFileSync(path), { schema: 'failsafe', prettyErrors: false });
  if (!isMap(all)) throw new Error('the file must map the name of each device to its settings');
  const devices = Object.entries(all).map(([name, settings]) => parseDevice(name, settings));
  for (const [first, ...others] of Map.groupBy(devices, tokenOf).values()) {
    // A token has one PIN, which gives access to all of its keys.
    const other = others.find(({ account }) => account !== first?.account);
    if (other !== undefined)
      throw new Error(`the devices ${first?.name} and ${other.name} give one token to two accounts`);
  }
  return devices;
}

/** Returns a text that is equal for entries that name the same PKCS #11 token. */
const tokenOf = ({ module, token, parameters, environment = {} }: Device): string =>
  JSON.stringify([module, token, parameters, Object.entries(environment).sort()]);

/**
 * Returns a hash that identifies an entry of the file.
 *
 * If configuration changes need multi-party approval, the API process keeps using the approved entries when
 * the file changes. It sends the host only their digests. The API process can thus stop the host from loading
 * an unapproved module, but can never choose a module itself.
 */
export const deviceDigest = (device: Device): string => hash('sha256', tokenOf(device));

function parseDevice(name: string, settings: unknown): Device {
  const invalid = (what: string): Error => new Error(`the device ${name} ${what}`);
  if (!DEVICE_NAME.test(name))
    throw invalid('needs a name of up to 32 lower-case letters, digits and hyphens');
  if (!isMap(settings)) throw invalid('needs module, token and account');
  const unknown = Object.keys(settings).find((key) => !KEYS.includes(key));
  if (unknown !== undefined) throw invalid(`has no setting "${unknown}"${didYouMean(unknown, KEYS)}`);
  const { module, token, account, parameters, environment = {} } = settings;
  if (typeof module !== 'string' || !isAbsolute(module)) throw invalid('needs module, an absolute path');
  if (typeof token !== 'string' || token === '') throw invalid('needs token, the label of its token');
  if (typeof account !== 'string' || parseAccountId(account) === undefined)
    throw invalid('needs account, the 12 digits of the account that may use it');
  if (parameters !== undefined && typeof parameters !== 'string') throw invalid('needs text as parameters');
  if (!isMap(environment) || Object.values(environment).some((value) => typeof value !== 'string'))
    throw invalid('needs a map of variables as environment');
  return {
    name,
    account,
    module,
    token,
    ...(parameters !== undefined && { parameters }),
    environment: environment as Record<string, string>,
  };
}
