/**
 * `lockholm xks rotate` and `revoke`: manage the credentials with which AWS KMS calls an external key store
 * (XKS) proxy. A secret is written only to a file, so that it appears in no terminal or shell history.
 */

import { open, rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import * as xks from '@lockholm/base/aws/shapes/xks';
import { messageOf } from '@lockholm/base/errors';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { commandLine } from '../../client/command-line.ts';
import { addTaskOptions, ignoreError } from '../../client/task.ts';
import { Failure } from '../../terminal/failure.ts';
import { type OptionsOf, optionGroup } from '../../terminal/options.ts';
import { print, printJson } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { updateStoreCommands } from './aws-commands.ts';
import { parseName } from './names.ts';

export const addFileOption = optionGroup((command) =>
  command.option('--file <file>', 'write the credential to this new file (default: NAME.xks.json)'),
);

export type FileOptions = OptionsOf<typeof addFileOption>;

const credentialPath = (name: string, { file }: FileOptions): string => resolve(file ?? `${name}.xks.json`);

const createFile = (path: string) =>
  open(path, 'wx', 0o600).catch((error: unknown) => {
    throw new Failure(`No credential was created: ${messageOf(error)}. Choose another file with --file.`);
  });

/** Rejects with a Failure if `issueCredential` could not create its file. */
export async function checkCredentialFile(name: string, options: FileOptions): Promise<void> {
  const path = credentialPath(name, options);
  await (await createFile(path)).close();
  await rm(path);
}

/**
 * Creates a credential, and writes it in the format that AWS's console imports. Resolves with the path of the
 * file.
 */
export async function issueCredential(api: ApiClient, Name: string, options: FileOptions): Promise<string> {
  const path = credentialPath(Name, options);
  // Create the file first, because the secret is returned only once.
  await using file = await createFile(path);
  const { UriPath, ...credential } = await api
    .call(xks, 'CreateProxyCredential', { Name })
    .catch(async (error) => {
      await rm(path);
      throw error;
    });
  const subject = `The credential ${credential.AccessKeyId}`;
  recordChange(
    subject,
    `was created, but not saved. Revoke it: ${commandLine(api.target, 'xks', 'revoke', Name, credential.AccessKeyId)}`,
  );
  const content = { XksProxyUriPath: UriPath, XksProxyAuthenticationCredential: credential };
  await file.writeFile(`${JSON.stringify(content, null, 2)}\n`);
  await file.sync();
  recordChange(subject, `is in ${path}.`);
  return path;
}

export function registerCredentials(group: Command): void {
  const rotate = group
    .command('rotate')
    .argument('<name>', 'the name of the proxy', parseName)
    .summary('Add a second credential to a proxy')
    .description('Add a second credential to a proxy. The first credential works until you revoke it.');
  addTaskOptions(addFileOption(rotate)).action(async (Name, options) => {
    const api = await ApiClient.open(options);
    const [old] = (await api.call(xks, 'DescribeProxy', { Name })).Proxy.Credentials;
    const file = await issueCredential(api, Name, options);
    if (options.json) return printJson({ CredentialFile: file, PreviousAccessKeyId: old?.AccessKeyId });
    print(`The new credential is in ${file}. Give it to AWS, then delete the file:`);
    for (const line of updateStoreCommands(Name, file)) print(line);
    if (old === undefined) return;
    print(`When "${commandLine(options, 'xks', 'list')}" shows that the old one is no longer used:`);
    print(`  ${commandLine(options, 'xks', 'revoke', Name, old.AccessKeyId)}`);
  });
  const revoke = group
    .command('revoke')
    .argument('<name>', 'the name of the proxy')
    .argument('<access-key-id>', 'the access key ID of the credential')
    .description('Revoke a credential of a proxy');
  addTaskOptions(revoke).action(async (Name, AccessKeyId, options) => {
    const api = await ApiClient.open(options);
    await api.call(xks, 'DeleteProxyCredential', { Name, AccessKeyId });
    if (options.json) return;
    print(`The proxy ${Name} no longer accepts ${AccessKeyId}.`);
    const after = await api.call(xks, 'DescribeProxy', { Name }).catch(ignoreError('AccessDeniedException'));
    if (after === undefined) return;
    const [other] = after.Proxy.Credentials;
    if (other === undefined)
      print(
        `That was its last credential: AWS cannot use its keys until you give it a new one, from: ${commandLine(options, 'xks', 'rotate', Name)}`,
      );
    else if (other.LastUsedDate === undefined)
      print(
        `It still accepts ${other.AccessKeyId}, which was never used. Unless AWS has that one, its calls now fail.`,
      );
    else print(`It still accepts ${other.AccessKeyId}.`);
  });
}
