/** The permission table (table.ts) has every operation that can check more than one permission. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TAG_MEMBERS } from '../../../src/platform/service/resolvers.ts';
import { operationTable } from '../../../src/s3/operations/index.ts';
import { services } from '../../../src/service-registry/index.ts';
import { findOperations, serviceFolderOf } from './find-operations.ts';
import { table } from './table.ts';

/** The folders of the services that are not named after theirs. */
const FOLDERS: Readonly<Record<string, string>> = {
  ebs: 'ebs/direct',
  ec2: 'ebs',
  lockholm: 'lockholm-api',
  sts: 'iam/sts',
};

/** The files that build the targets of all operations of a service, from members of their declarations. */
const ADAPTERS = [
  'iam/operation.ts',
  'kms/requests/authorization.ts',
  'kms/operation.ts',
  's3/requests/authorization.ts',
  's3/requests/permissions.ts',
];

const REPEATED = 'It repeats the checks of GetVolumeConnection: see test/ebs/holders.system.test.ts.';

/** The other files whose checks belong to no operation, each with the reason. */
const OUTSIDE_OPERATIONS: Readonly<Record<string, string>> = {
  'ebs/operator/disclosure.ts': 'It decrypts volumes for a legal order, which is not a call of a tenant.',
  'ebs/model/data-keys.ts': REPEATED,
  'ebs/requests/holder-access.ts': REPEATED,
  's3/model/kms-errors.ts': 'It only translates the errors of calls that others make.',
  'iam/sts/operations/assumable-roles.ts':
    'It lists the roles for a sign-in. The call that assumes one is authorized by itself.',
};

const ONE_VIEW = 'Its resolver takes a list of contexts, and it passes one.';
const AS_SERVICE = 'EC2 calls KMS as itself, under a grant that AttachVolume has created.';

/** The operations that are found although they need one permission, each with the reason. */
const WITH_ONE_PERMISSION: Readonly<Record<string, string>> = {
  'ec2:DeleteSnapshot': ONE_VIEW,
  'ec2:DeleteVolume': ONE_VIEW,
  'ec2:DescribeSnapshotAttribute': ONE_VIEW,
  'ec2:DescribeVolumeAttribute': ONE_VIEW,
  'ec2:ResetSnapshotAttribute': ONE_VIEW,
  'kms:PutKeyPolicy': 'The lockout check simulates the same permission under the new policy.',
  'lockholm:DescribeKeyUsability':
    'Its other checks only select the advice: see test/console/hsms.system.test.ts.',
  'lockholm:ListKeyInventory': 'Its other checks only select members: see test/cli/key-care.system.test.ts.',
  'lockholm:ListProblems':
    'Its other check only selects problems: see test/operator/monitoring/views.system.test.ts.',
  'lockholm:RevokeVolumeConnection': AS_SERVICE,
  's3:PutObjectAcl': 'It simulates an anonymous read, to find out whether the object is public.',
  'tagging:GetResources': 'It shares code with TagResources, but only reads the database.',
  'xks:CreateProxy': 'Its resolver adds the permission to tag, but a proxy has no tags.',
};

const implemented = services.flatMap(({ name: service, model, operations }) =>
  operations.map(({ name, readOnly, accepts }) => {
    const members = accepts === 'all' ? Object.keys(model.operations[name]?.input.members ?? {}) : accepts;
    return { service, name, id: `${service}:${name}`, readOnly, members };
  }),
);

const findings = findOperations([...ADAPTERS, 'ebs/operator/disclosure.ts'].map((file) => `src/${file}`));

/** The `lockholm` service has operations that are declared in the folders of other services. */
function idOf({ name, file }: { readonly name: string; readonly file: string }): string | undefined {
  const named = implemented.filter((each) => each.name === name);
  const inFolder = named.find(
    ({ service }) => serviceFolderOf(file) === `src/${FOLDERS[service] ?? service}/`,
  );
  return (inFolder ?? named.find(({ service }) => service === 'lockholm'))?.id;
}

const found = new Set([
  // A computed name cannot be matched with a row, so such an operation must get a literal one.
  ...findings.operations.flatMap((each) => (each.sites.length > 0 ? (idOf(each) ?? each.name) : [])),
  // An operation that sets tags besides its own work needs the permission to tag.
  ...implemented
    .filter(
      ({ name, readOnly, members }) =>
        !readOnly && !/tag/i.test(name) && members.some((each) => TAG_MEMBERS.includes(each)),
    )
    .map(({ id }) => id),
  ...operationTable.filter(({ source, objects }) => source ?? objects).map(({ name }) => `s3:${name}`),
]);
const inTable = new Set(table.map(({ operation }) => operation));
/** A row varies a user's policies, and the bearer of a token has none. See iam/sts/aws-claims.test.ts. */
const WITHOUT_USER = 'sts:AssumeRoleWithWebIdentity';
const exempt = new Set([...Object.keys(WITH_ONE_PERMISSION), WITHOUT_USER]);

test('every operation that can check a second permission has a row in table.ts', () => {
  const sitesOf = (id: string) => findings.operations.find((each) => idOf(each) === id)?.sites ?? [];
  const missing = [...found.difference(inTable).difference(exempt)];
  assert.deepEqual(
    missing.map((id) => [id, ...sitesOf(id)].join(' ')),
    [],
  );
});

test('the search finds every operation of the table, and every exempt one', () => {
  // The check of this row is in S3's adapter, which applies it to every operation on a missing object.
  assert.deepEqual([...inTable.union(exempt).difference(found)], ['s3:GetObjectTagging']);
  assert.deepEqual([...inTable.intersection(exempt)], []);
});

test('every check of a permission belongs to an operation that the search has seen', () => {
  const known = [...ADAPTERS, ...Object.keys(OUTSIDE_OPERATIONS)].map((file) => `src/${file}`);
  assert.deepEqual(
    findings.otherFiles.filter((file) => !known.includes(file)),
    [],
  );
});
