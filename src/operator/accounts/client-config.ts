/**
 * Writes the file `config` in the data folder, which has the endpoint for AWS clients. Lockholm updates it
 * while the digest in its first line matches. An edited file belongs to the user, and is not changed.
 */
import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readFileIfExists, replaceFileDurably } from '@lockholm/base/files/durable-file';
import type { Log } from '@lockholm/base/log';
import { unusedAuthorityPath } from '../tls/authority-files.ts';
import { newUnusedAuthority } from '../tls/local-authority.ts';
import { caBundleLine, configSection, s3ControlSection } from './aws-files.ts';

export interface ClientConfig {
  readonly data: string;
  readonly endpoint: string;
  readonly region: string;
  readonly caBundle?: string | undefined;
  readonly log: Log;
}

const FIRST_LINE =
  /^# Written by Lockholm, and again when the endpoint changes, unless you edit it \[([0-9a-f]{16})\]\n/;

const digest = (section: string): string => hash('sha256', section).slice(0, 16);

/**
 * Returns the CA file that the profile names. An old client ignores the profile's endpoint and calls AWS, but
 * obeys `ca_bundle`. So a server without TLS names a CA too, which stops that client at the TLS handshake.
 * The file must hold a valid certificate, because some SDKs parse it even for an HTTP endpoint.
 */
async function prepareCaBundle({ data, endpoint, caBundle }: ClientConfig): Promise<string | undefined> {
  if (!endpoint.startsWith('http:')) return caBundle;
  const path = unusedAuthorityPath(data);
  if (!existsSync(path)) await replaceFileDurably(path, newUnusedAuthority(), 0o644);
  return path;
}

async function render(config: ClientConfig): Promise<string> {
  const { endpoint, region } = config;
  const caBundle = await prepareCaBundle(config);
  const trust = caBundle === undefined ? '' : caBundleLine(caBundle);
  const section = configSection('default', endpoint, region) + trust + s3ControlSection('default', endpoint);
  return (
    `# Written by Lockholm, and again when the endpoint changes, unless you edit it [${digest(section)}]\n` +
    section
  );
}

/** Whether the file is still as Lockholm wrote it. */
const isUneditedConfig = (text: string): boolean => {
  const first = FIRST_LINE.exec(text);
  return first !== null && digest(text.slice(first[0].length)) === first[1];
};

/** Creates the file, or updates it. */
export async function writeClientConfig(config: ClientConfig): Promise<void> {
  const text = await readFileIfExists(configPath(config.data));
  if (text === undefined) await write(config);
  else await update(config, text);
}

/** Updates the file, unless the user removed it. */
export async function keepClientConfig(config: ClientConfig): Promise<void> {
  const text = await readFileIfExists(configPath(config.data));
  if (text !== undefined) await update(config, text);
}

async function update(config: ClientConfig, text: string): Promise<void> {
  if (isUneditedConfig(text)) {
    if (text !== (await render(config))) await write(config);
  } else if (!text.includes(config.endpoint)) {
    config.log.warn('the config file for AWS clients was edited and does not name this endpoint', {
      file: configPath(config.data),
      endpoint: config.endpoint,
    });
  }
}

const configPath = (data: string): string => join(data, 'config');
const write = async (config: ClientConfig): Promise<void> =>
  replaceFileDurably(configPath(config.data), await render(config), 0o600);
