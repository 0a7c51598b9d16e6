/** The environment of a stock client: the files that the server wrote, and nothing of the caller's own. */
import { readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { KMSClient } from '@aws-sdk/client-kms';
import { programEnvironment } from '../../support/environment.ts';

/** The part of `startServer`'s result that clients need. */
export interface Reachable {
  readonly endpoint: string;
  readonly data: string;
  readonly credentialsFile: string;
  readonly configFile: string;
}

export const root = join(import.meta.dirname, '../../..');
const venv = join(root, 'test', '.cache', 'venv', 'bin');

/** The Python of the virtual environment that test/requirements.txt describes. */
export const python = join(venv, 'python');
/** The same, which starts faster in `npm run test:system`. */
export const servedPython = join(venv, 'served-python');
export const aws = join(venv, 'aws');

/** The environment of a client's process. */
export const clientEnvironment = (server: Reachable): Record<string, string> => ({
  ...programEnvironment,
  PATH: `${venv}${delimiter}${programEnvironment.PATH}`,
  HOME: server.data,
  AWS_SHARED_CREDENTIALS_FILE: server.credentialsFile,
  AWS_CONFIG_FILE: server.configFile,
  AWS_EC2_METADATA_DISABLED: 'true',
});

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

export const readCredentials = (path: string): Credentials => {
  const text = readFileSync(path, 'utf8');
  const setting = (name: string) => new RegExp(`^${name}\\s*=\\s*(\\S+)`, 'm').exec(text)?.[1] ?? '';
  return {
    accessKeyId: setting('aws_access_key_id'),
    secretAccessKey: setting('aws_secret_access_key'),
  };
};

/** The AWS SDK for JavaScript, for this process. */
export const kmsClient = (
  server: Reachable,
  credentials = readCredentials(server.credentialsFile),
): KMSClient => new KMSClient({ endpoint: server.endpoint, region: 'us-east-1', credentials });
