import assert from 'node:assert/strict';
import { test } from 'node:test';
import { IAM } from '@aws-sdk/client-iam';
import type { Page } from 'playwright-core';
import { apiOf, checkPage, credentialsIn, goTo, REGION, startConsole } from '../support/console.ts';
import {
  button,
  choose,
  entityLoaded,
  field,
  link,
  openDialog,
  row,
  sees,
  submit,
} from '../support/console-forms.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('chromium');
const { server, url, root, open, json, query, createUser } = await startConsole();
const MARKUP = '<img src=x onerror=alert(1)><b>bold</b>';
const iam = new IAM({ endpoint: server.endpoint, region: REGION, credentials: { ...root } });

const policyOf = (statement: object) =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', ...statement }] });
const allowing = (Action: string) => policyOf({ Action, Resource: '*' });
const trusting = (principal: string) =>
  policyOf({ Action: 'sts:AssumeRole', Principal: { AWS: `arn:aws:iam::000000000000:${principal}` } });

const select = (page: Page, name: string) => page.getByRole('radio', { name }).check();

async function savePolicy(page: Page, text: string, submitText = 'Save policy'): Promise<void> {
  await field(page, 'Policy document').fill(text);
  await button(page, submitText).click();
}

const editorCloses = (page: Page) => field(page, 'Policy document').waitFor({ state: 'detached' });

/** Waits for an error that belongs to the editor's text, as a screen reader would find it. */
async function seesBesideText(page: Page, error: string): Promise<void> {
  const ids = await page.locator('textarea[aria-invalid=true]').getAttribute('aria-describedby');
  await sees(
    page.locator(
      (ids ?? '')
        .split(' ')
        .map((id) => `[id="${id}"]`)
        .join(),
    ),
    error,
  );
}

test('a user leads to its group, the group to its policy, and the policy to its document', async (t) => {
  await createUser('alice', ['kms:ListKeys']);
  const PolicyDocument = JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Action: 'kms:Decrypt', Resource: `arn:aws:s3:::${MARKUP}` }],
  });
  await query('iam', 'CreatePolicy', {
    PolicyName: 'decrypt',
    Path: '/team/',
    PolicyDocument,
    Description: MARKUP,
  });
  await query('iam', 'CreateGroup', { GroupName: 'readers' });
  await query('iam', 'AddUserToGroup', { GroupName: 'readers', UserName: 'alice' });
  const PolicyArn = 'arn:aws:iam::000000000000:policy/team/decrypt';
  await query('iam', 'AttachGroupPolicy', { GroupName: 'readers', PolicyArn });

  const page = await open(t, '/access/users');
  await page.getByRole('link', { name: 'alice' }).waitFor();
  await checkPage(page, 'users');
  await page.getByRole('link', { name: 'alice' }).click();
  await entityLoaded(page, 'user/alice');
  await page.getByRole('button', { name: 'rights' }).click();
  await page.getByText('"kms:ListKeys"').waitFor();
  await checkPage(page, 'user');
  await page.getByRole('link', { name: 'readers' }).click();
  await entityLoaded(page, 'group/readers');
  await page.getByRole('link', { name: 'decrypt' }).click();
  await page.getByText('"kms:Decrypt"').waitFor();
  await page.getByText(MARKUP, { exact: true }).waitFor();
  assert.equal(await page.locator('main img, main b').count(), 0);
  assert.equal(await page.title(), 'decrypt | Lockholm');
  await checkPage(page, 'policy');
});

test('a new user gets a policy and an access key, whose secret is shown once, and loses both', async (t) => {
  const page = await open(t, '/access/users');
  const dialog = await openDialog(page, 'Create user');
  await field(dialog, 'User name').fill('billing');
  await submit(dialog, 'Create user');
  await entityLoaded(page, 'user/billing');
  await openDialog(page, 'Attach policy');
  await choose(page, 'Managed policy', 'AWSCloudHSMFullAccess');
  await submit(dialog, 'Attach');
  await openDialog(page, 'Create access key');
  await dialog.getByRole('button', { name: 'Create access key' }).click();
  await sees(page, 'Copy the secret now.');
  const [accessKeyId = '', secretAccessKey = ''] = (await dialog.locator('dd').allInnerTexts()).map((text) =>
    text.trim(),
  );
  await checkPage(page, 'access-key');
  await submit(dialog, 'Done');
  assert.ok(!(await page.content()).includes(secretAccessKey));
  const call = () =>
    apiOf(server, { accessKeyId, secretAccessKey }).json('cloudhsm', 'BaldrApiService.DescribeClusters');
  await call();

  await row(page, 'AWSCloudHSMFullAccess').getByRole('radio').check();
  await submit(await openDialog(page, 'Detach'), 'Detach');
  await assert.rejects(call(), /AccessDenied/);
  await row(page, accessKeyId).getByRole('radio').check();
  await submit(await openDialog(page, 'Delete'), 'Delete');
  await assert.rejects(call(), /UnrecognizedClient/);
});

test('a group gets a policy and loses it, and a user is deleted with all that it has', async (t) => {
  const carl = apiOf(server, await createUser('carl', ['kms:ListKeys']));
  await query('iam', 'CreateGroup', { GroupName: 'hsms' });
  await query('iam', 'AddUserToGroup', { GroupName: 'hsms', UserName: 'carl' });
  const PolicyArn = 'arn:aws:iam::aws:policy/AWSCloudHSMFullAccess';
  const call = () => carl.json('cloudhsm', 'BaldrApiService.DescribeClusters');
  const page = await open(t, '/access/groups/hsms');
  await entityLoaded(page, 'group/hsms');
  const dialog = await openDialog(page, 'Attach policy');
  await choose(page, 'Managed policy', 'AWSCloudHSMFullAccess');
  await submit(dialog, 'Attach');
  await call();
  await row(page, 'AWSCloudHSMFullAccess').getByRole('radio').check();
  await submit(await openDialog(page, 'Detach'), 'Detach');
  await assert.rejects(call(), /AccessDenied/);

  await query('iam', 'AttachUserPolicy', { UserName: 'carl', PolicyArn });
  await page.getByRole('link', { name: 'carl' }).click();
  await sees(
    (await openDialog(page, 'Delete user')).getByRole('listitem').first(),
    'Block the user’s own access',
  );
  await submit(dialog, 'Delete user');
  await assert.rejects(query('iam', 'GetUser', { UserName: 'carl' }), /NoSuchEntity/);
  await assert.rejects(call(), /UnrecognizedClient/);
});

test("a key's lists change its policy, and keep other statements and a concurrent change", async (t) => {
  const { KeyId } = (await json<{ KeyMetadata: { KeyId: string } }>('kms', 'TrentService.CreateKey'))
    .KeyMetadata;
  const policy = async () =>
    JSON.parse((await json<{ Policy: string }>('kms', 'TrentService.GetKeyPolicy', { KeyId })).Policy);
  const uma = apiOf(server, await createUser('uma', []));
  const encrypt = () => uma.json('kms', 'TrentService.Encrypt', { KeyId, Plaintext: 'AAAA' });
  const manage = () => uma.json('kms', 'TrentService.EnableKey', { KeyId });
  const AWS = 'arn:aws:iam::000000000000:user/uma';
  const page = await open(t, `/keys/${KeyId}`);
  const table = (name: string) => page.getByRole('table', { name });
  const dialog = await openDialog(page, 'Add users');
  await field(dialog, 'Other principals').fill(AWS);

  // These have the names of the lists' statements, but another meaning.
  const changed = await policy();
  changed.Statement.push(
    { ...changed.Statement[0], Sid: 'KeyUsers' },
    { Sid: 'KeyAdministrators', Effect: 'Deny', Principal: { AWS }, Action: 'kms:DisableKey', Resource: '*' },
  );
  await json('kms', 'TrentService.PutKeyPolicy', { KeyId, Policy: JSON.stringify(changed) });
  await dialog.getByRole('button', { name: 'Add', exact: true }).click();
  await sees(dialog, 'The policy was changed meanwhile');
  await sees(page, 'Deny: kms:DisableKey');
  await submit(dialog, 'Add');
  await sees(table('Key users'), 'user/uma');
  await encrypt();
  await assert.rejects(manage(), /AccessDenied/);
  await field(await openDialog(page, 'Add administrators'), 'Other principals').fill(AWS);
  await submit(dialog, 'Add');
  await sees(table('Key administrators'), 'user/uma');
  await manage();
  await checkPage(page, 'key-members');

  for (const role of ['users', 'administrators']) {
    await row(table(`Key ${role}`), 'user/uma')
      .getByRole('checkbox')
      .check();
    await submit(await openDialog(page, `Remove ${role}`), `Remove ${role}`);
    await sees(table(`Key ${role}`), 'None are listed.');
  }
  assert.deepEqual(await policy(), changed);
});

test('a restricted user sees what is empty, and what is denied', async (t) => {
  const page = await open(t, '/access/roles', await createUser('bob', ['iam:ListRoles']));
  await page.getByText('This account has no roles.').waitFor();
  await goTo(page, '/access/users');
  await page.getByRole('alert').getByText('is not authorized to perform: iam:ListUsers').waitFor();
  await checkPage(page, 'denied');
});

test('a list of 10,000 items can be searched and sorted, and recovers from an error', async (t) => {
  const page = await open(t, '/access/groups');
  let isDown = true;
  await page.route(`${url}/`, (route) => {
    const form = new URLSearchParams(route.request().postData() ?? '');
    if (form.get('Action') !== 'ListUsers') return route.fallback();
    if (isDown) return route.abort();
    const start = Number(form.get('Marker'));
    const users = Array.from(
      { length: 1000 },
      (_, i) => `<member><UserName>u${start + i}</UserName></member>`,
    );
    const marker = start < 9000 ? `<Marker>${start + 1000}</Marker>` : '';
    return route.fulfill({
      body: `<R><ListUsersResult><Users>${users.join('')}</Users>${marker}</ListUsersResult></R>`,
    });
  });
  await goTo(page, '/access/users');
  await page.getByText('The server did not answer.').waitFor();
  isDown = false;
  await page.getByRole('button', { name: 'Try again' }).click();
  await page.getByText('(10,000)').waitFor();
  assert.equal(await page.getByRole('rowheader').count(), 25);
  await page.getByRole('button', { name: 'Name', exact: true }).dblclick();
  await page.getByRole('link', { name: 'u9999' }).waitFor();
  await page.getByRole('searchbox', { name: 'Find users' }).fill('u4321');
  await page.getByRole('link', { name: 'u4321' }).waitFor();
});

test('a list of users keeps its narrowed rights, warns before it loses them, and refuses *', async (t) => {
  const own = { Effect: 'Allow', Principal: { AWS: 'arn:aws:iam::000000000000:root' }, Resource: '*' };
  const Statement = [
    { ...own, Action: 'kms:*' },
    { ...own, Sid: 'KeyUsers', Action: 'kms:Encrypt' },
  ];
  const { KeyMetadata } = await json<{ KeyMetadata: { KeyId: string } }>('kms', 'TrentService.CreateKey', {
    Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
  });
  const page = await open(t, `/keys/${KeyMetadata.KeyId}`);
  const dialog = await openDialog(page, 'Add users');
  await sees(dialog, 'They will be allowed: Encrypt.');
  await field(dialog, 'Other principals').fill('*');
  await sees(dialog, 'would allow every account');
  assert.ok(await button(dialog, 'Add').isDisabled());
  await submit(dialog, 'Cancel');
  await row(page, 'This account').getByRole('checkbox').check();
  await sees(await openDialog(page, 'Remove users'), 'Later users would also be allowed Decrypt');
});

test('a managed policy is created, edited at its limit of versions, rolled back and deleted', async (t) => {
  const PolicyArn = 'arn:aws:iam::000000000000:policy/reports+1';
  const versions = async () =>
    (await iam.listPolicyVersions({ PolicyArn })).Versions?.map(({ VersionId }) => VersionId).join();
  async function inEffect(): Promise<string> {
    const VersionId = (await iam.getPolicy({ PolicyArn })).Policy?.DefaultVersionId;
    const { PolicyVersion } = await iam.getPolicyVersion({ PolicyArn, VersionId });
    return decodeURIComponent(PolicyVersion?.Document ?? '');
  }
  const original = policyOf({ Action: 's3:GetObject', Resource: 'arn:aws:s3:::reports/é +%20*' });
  const page = await open(t, '/access/policies');
  await link(page, 'Create policy').click();
  await field(page, 'Policy name').fill('reports+1');
  await field(page, 'Policy document').fill('{');
  await seesBesideText(page, 'This is not valid JSON.');
  const misspelled = policyOf({ Actions: 's3:GetObject', Resource: '*' });
  await savePolicy(page, misspelled, 'Create policy');
  await seesBesideText(page, 'Unknown element Actions in Statement[0].');
  await assert.rejects(iam.createPolicy({ PolicyName: 'misspelled', PolicyDocument: misspelled }), {
    message: 'Syntax errors in policy.',
  });
  await checkPage(page, 'policy-create');
  await savePolicy(page, original, 'Create policy');
  await button(page, 'Edit policy').click();
  assert.deepEqual(JSON.parse(await field(page, 'Policy document').inputValue()), JSON.parse(original));

  for (let i = 0; i < 4; i++)
    await iam.createPolicyVersion({ PolicyArn, PolicyDocument: allowing('kms:Sign') });
  await savePolicy(page, allowing('kms:Verify'));
  await sees(page, 'A policy can have only 5 versions.');
  assert.ok(await button(page, 'Save policy').isDisabled());
  assert.equal(await versions(), 'v5,v4,v3,v2,v1');
  await checkPage(page, 'policy-limit');
  await submit(await openDialog(page, 'Delete v2'), 'Delete v2');
  await button(page, 'Delete v2').waitFor({ state: 'detached' });
  await button(page, 'Save policy').click();
  await sees(page, 'v6 (default)');
  assert.equal(await inEffect(), allowing('kms:Verify'));
  await select(page, 'v1');
  await submit(await openDialog(page, 'Set as default'), 'Set as default');
  assert.equal(await inEffect(), original);
  assert.equal(await versions(), 'v6,v5,v4,v3,v1');

  await iam.createUser({ UserName: 'bounded', PermissionsBoundary: PolicyArn });
  const dialog = await openDialog(page, 'Delete policy');
  await sees(dialog, 'This policy is a permissions boundary.');
  assert.ok(await button(dialog, 'Delete policy').isDisabled());
  await submit(dialog, 'Cancel');
  await iam.deleteUser({ UserName: 'bounded' });
  await submit(await openDialog(page, 'Delete policy'), 'Delete policy');
  await assert.rejects(versions(), { name: 'NoSuchEntityException' });
});

test('inline and trust policies are edited, and nothing is overwritten unasked', async (t) => {
  const names = { UserName: 'app', GroupName: 'app', RoleName: 'app', PolicyName: 'own' };
  await iam.createUser(names);
  await iam.createGroup(names);
  await iam.createRole({ ...names, AssumeRolePolicyDocument: trusting('root') });
  const page = await open(t, '/access/users/app');
  const getPolicy = {
    User: () => iam.getUserPolicy(names),
    Group: () => iam.getGroupPolicy(names),
    Role: () => iam.getRolePolicy(names),
  };
  const stored = async (kind: keyof typeof getPolicy) =>
    decodeURIComponent((await getPolicy[kind]()).PolicyDocument ?? '');
  async function create(text: string): Promise<void> {
    await button(page, 'Create inline policy').click();
    await field(page, 'Policy name').fill('own');
    await savePolicy(page, text, 'Create policy');
  }
  for (const kind of ['User', 'Role', 'Group'] as const) {
    await goTo(page, `/access/${kind.toLowerCase()}s/app`);
    await entityLoaded(page, `${kind.toLowerCase()}/app`);
    await create(allowing('kms:Sign'));
    await editorCloses(page);
    assert.equal(await stored(kind), allowing('kms:Sign'));
  }
  await create(allowing('kms:*'));
  await sees(page, 'already has an inline policy named own');
  assert.equal(await stored('Group'), allowing('kms:Sign'));
  await button(page, 'Cancel').click();
  await button(page, 'Discard').click();

  await select(page, 'own');
  await button(page, 'Edit policy').click();
  await field(page, 'Policy document').waitFor();
  await iam.putGroupPolicy({ ...names, PolicyDocument: allowing('kms:Encrypt') });
  await savePolicy(page, allowing('kms:Verify'));
  await sees(page, 'The policy was changed while you were editing it.');
  assert.equal(await stored('Group'), allowing('kms:Encrypt'));
  await button(page, 'Save policy').click();
  await select(page, 'own');
  assert.equal(await stored('Group'), allowing('kms:Verify'));
  await submit(await openDialog(page, 'Delete policy'), 'Delete policy');
  await assert.rejects(stored('Group'), { name: 'NoSuchEntityException' });

  await goTo(page, '/access/roles/app');
  await entityLoaded(page, 'role/app');
  await button(page, 'Edit trust policy').click();
  await savePolicy(page, trusting('root').replace('sts:AssumeRole', 'kms:Sign'));
  await seesBesideText(page, 'may only specify STS AssumeRole actions');
  await checkPage(page, 'role-trust');
  await savePolicy(page, trusting('user/app'));
  await editorCloses(page);
  assert.match((await iam.getRole(names)).Role?.AssumeRolePolicyDocument ?? '', /user%2Fapp/);
});

test('a read-only user changes nothing, and a denied deletion gives a role no more access', async (t) => {
  const role = { RoleName: 'old', PolicyName: 'own', InstanceProfileName: 'web' };
  await iam.createRole({ ...role, AssumeRolePolicyDocument: trusting('root') });
  await iam.putRolePolicy({ ...role, PolicyDocument: allowing('kms:ListKeys') });
  await iam.attachRolePolicy({ ...role, PolicyArn: 'arn:aws:iam::aws:policy/AWSDenyAll' });
  const assumed = await apiOf(server, await createUser('sam', ['sts:AssumeRole'])).query(
    'sts',
    'AssumeRole',
    {
      RoleArn: 'arn:aws:iam::000000000000:role/old',
      RoleSessionName: 'sam',
    },
  );
  const session = apiOf(server, credentialsIn(assumed));
  await iam.createInstanceProfile(role);
  await iam.addRoleToInstanceProfile(role);
  const page = await open(t, '/access/roles/old', await createUser('rita', ['iam:Get*', 'iam:List*']));
  const allow = (name: string) =>
    iam.putUserPolicy({ UserName: 'rita', PolicyName: name, PolicyDocument: allowing(`iam:${name}`) });
  await entityLoaded(page, 'role/old');
  await select(page, 'own');
  await button(page, 'Edit policy').click();
  await savePolicy(page, allowing('*'));
  await sees(page, 'not authorized to perform: iam:PutRolePolicy');
  assert.equal(await field(page, 'Policy document').inputValue(), allowing('*'));
  assert.match((await iam.getRolePolicy(role)).PolicyDocument ?? '', /ListKeys/);

  await allow('RemoveRoleFromInstanceProfile');
  await allow('DetachRolePolicy');
  const dialog = await openDialog(page, 'Delete role');
  await button(dialog, 'Delete role').click();
  await sees(dialog, 'not authorized to perform: iam:DeleteRole on');
  await allow('DeleteRole');
  await button(dialog, 'Delete role').click();
  await sees(dialog, 'not authorized to perform: iam:PutRolePermissionsBoundary');
  assert.equal((await iam.listAttachedRolePolicies(role)).AttachedPolicies?.length, 1);
  await allow('PutRolePermissionsBoundary');
  await button(dialog, 'Delete role').click();
  await sees(dialog, 'not authorized to perform: iam:DeleteRolePolicy');
  await sees(dialog, 'Detach the policy AWSDenyAll (done)');
  await assert.rejects(session.json('kms', 'TrentService.ListKeys'), /explicit deny/);
  await checkPage(page, 'role-delete');
  await allow('DeleteRolePolicy');
  await submit(dialog, 'Delete role');
  await assert.rejects(iam.getRole(role), { name: 'NoSuchEntityException' });
});
