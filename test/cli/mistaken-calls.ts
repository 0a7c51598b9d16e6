import { writeRequest } from '../../src/cli/client/approval-request.ts';
import { callOperator, callOperatorIfRunning } from '../../src/cli/client/operator-client.ts';

export async function mistakenCalls(data: string, name: string | undefined): Promise<void> {
  const AccountId = '111122223333';
  const made = await callOperator(data, 'CreateAccessKey', { AccountId, ...(name && { Name: name }) });
  // @ts-expect-error The result has no such member.
  void made.Secret;
  // @ts-expect-error The result may lack this member.
  void made.AccessKey.AccessKeyId;
  // @ts-expect-error The operation is misspelt.
  await callOperator(data, 'CreateAccesKey', { AccountId });
  // @ts-expect-error The input has no such member.
  await callOperator(data, 'CreateAccessKey', { AccountId, Label: 'a' });
  // @ts-expect-error The unknown member is in a conditional spread.
  await callOperator(data, 'CreateAccessKey', { AccountId, ...(name && { Label: name }) });
  const input = { AccountId, Label: 'a' };
  // @ts-expect-error The unknown member is in a variable.
  await callOperator(data, 'CreateAccessKey', input);
  // @ts-expect-error The operation has no input members.
  await callOperator(data, 'GetStatus', { AccountId });
  // @ts-expect-error A required member is missing.
  await callOperator(data, 'CreateAccessKey', { Name: 'a' });
  // @ts-expect-error A required member may be undefined.
  await callOperator(data, 'CreateAccessKey', { AccountId: name });
  // @ts-expect-error The value is not one of the member's words.
  await callOperator(data, 'UpdateAccessKey', { AccessKeyId: 'a', Status: 'Off' });
  // @ts-expect-error Bytes are sent as base64.
  await callOperator(data, 'AddExportReceipt', { Receipt: Buffer.alloc(1) });

  const custodian = { Name: 'a', Recipient: 'b' };
  await writeRequest(data, 'AddSealSlot', { Kind: 'quorum', Holders: [custodian] }, {});
  // @ts-expect-error The unknown member is in an item of a list.
  await writeRequest(data, 'AddSealSlot', { Kind: 'quorum', Holders: [{ ...custodian, ...input }] }, {});
  // @ts-expect-error The operation is misspelt.
  await callOperatorIfRunning(data, 'ListAcounts', {});
}
