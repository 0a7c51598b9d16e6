import type { Command } from 'commander';
import { type RequestOptions, withRequestOptions, writeRequest } from '../custodians/request.ts';
import { callOperator } from '../operator-client.ts';
import { print, printJson } from '../output.ts';
import { addServerOptions } from '../program.ts';

interface Options extends RequestOptions {
  readonly data: string;
  readonly json?: boolean;
}
export interface StatusChange {
  readonly name: 'activate' | 'deactivate';
  readonly status: 'Active' | 'Inactive';
  readonly description: string;
}

export function registerStatusChange(accessKey: Command, { name, status, description }: StatusChange): void {
  const command = accessKey
    .command(name)
    .description(description)
    .argument('<access-key>', 'its id: AKIA...');
  if (status === 'Active') withRequestOptions(command);
  addServerOptions(command).action(async (AccessKeyId: string, { data, json, ...options }: Options) => {
    if (await writeRequest(data, 'UpdateAccessKey', { AccessKeyId, Status: status }, options)) return;
    const updated = await callOperator(data, 'UpdateAccessKey', {
      AccessKeyId,
      Status: status,
    });
    if (json) printJson(updated);
    else print(`${updated.AccessKeyId} of account ${updated.AccountId} is ${updated.Status}.`);
  });
}
