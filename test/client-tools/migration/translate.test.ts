import assert from 'node:assert/strict';
import { test } from 'node:test';
import { digestOf } from '../../../src/client-tools/migration/items.ts';
import type { Translation } from '../../../src/client-tools/migration/permissions/names.ts';
import { translatePolicy } from '../../../src/client-tools/migration/permissions/translate.ts';

const OWN = '111111111111';
const OTHER = '999999999999';
const KEPT = '222222222222';
const iam = (account: string, name: string) => `arn:aws:iam::${account}:${name}`;
const app = iam(OWN, 'role/jobs/app');
const MANAGED = iam('aws', 'policy/PowerUserAccess');
const COPY = iam(OWN, 'policy/from-aws/PowerUserAccess');

function translate(statement: object, toAccount = OWN, more: Partial<Translation> = {}) {
  const notes: string[] = [];
  const { policy, obstacles } = translatePolicy(
    'subject',
    { Statement: statement },
    {
      fromAccount: OWN,
      toAccount,
      keptAccounts: [KEPT],
      principals: new Set([app]),
      uniqueIds: new Map([['AROAAPP', app]]),
      copies: new Map([[MANAGED, COPY]]),
      earlierCopies: [],
      note: (cause) => notes.push(cause),
      ...more,
    },
  );
  return { notes, obstacles, result: policy?.Statement };
}

const allow = (more: object) => ({ Effect: 'Allow', Action: 's3:GetObject', Resource: '*', ...more });
const deny = (more: object) => ({ ...allow(more), Effect: 'Deny' });
const when = (operator: string, key: string, value: unknown) => ({
  Condition: { [operator]: { [key]: value } },
});
const SAME = 'unchanged';

/** Each row has a name, a statement, what is left of it, and `obstacle` or the cause that is listed. */
const cases: readonly (readonly [string, object, object | typeof SAME | undefined, string?])[] = [
  ['an Allow for a role that comes', allow({ Principal: { AWS: app } }), SAME],
  ['an Allow for its session', allow({ Principal: { AWS: `arn:aws:sts::${OWN}:assumed-role/app/x` } }), SAME],
  ['an Allow for a kept account', allow({ Principal: { AWS: iam(KEPT, 'role/a') } }), SAME],
  ['an Allow for another account', allow({ Principal: { AWS: OTHER } }), undefined, 'other-account'],
  [
    'an Allow for a role and a deleted one',
    allow({ Principal: { AWS: [app, 'AROAAAAAAAAAAAAAAAAAA'] } }),
    allow({ Principal: { AWS: app } }),
    'unknown-principal',
  ],
  [
    'an Allow for SAML',
    allow({ Principal: { Federated: iam(OWN, 'saml-provider/a') } }),
    undefined,
    'unknown-principal',
  ],
  [
    'an Allow whose condition names another account',
    allow({ Principal: '*', ...when('StringEquals', 'aws:PrincipalAccount', OTHER) }),
    undefined,
    'other-account',
  ],
  [
    'an Allow on a resource of another account',
    allow({ Resource: iam(OTHER, 'role/a') }),
    undefined,
    'other-account',
  ],
  ['a Deny for another account', deny({ Principal: { AWS: iam(OTHER, 'root') } }), SAME],
  [
    'a Deny for a role of another account',
    deny({ Principal: { AWS: iam(OTHER, 'role/a') } }),
    deny({ Principal: { AWS: `REPLACE_ME with the principal for ${iam(OTHER, 'role/a')}` } }),
    'obstacle',
  ],
  [
    'a Deny that exempts an unknown role',
    deny({ NotPrincipal: { AWS: iam(OWN, 'role/a') } }),
    deny({ NotPrincipal: { AWS: `REPLACE_ME with the principal for ${iam(OWN, 'role/a')}` } }),
    'obstacle',
  ],
  [
    'a Deny that exempts a known and an unknown role',
    deny({ NotPrincipal: { AWS: [app, iam(OWN, 'role/a')] } }),
    deny({ NotPrincipal: { AWS: app } }),
    'unknown-principal',
  ],
  [
    'a Deny whose condition exempts another account',
    deny(when('ArnNotLike', 'aws:PrincipalArn', [app, iam(OTHER, '*')])),
    deny(when('ArnNotLike', 'aws:PrincipalArn', app)),
    'other-account',
  ],
  [
    'a Deny outside a VPC',
    deny(when('StringNotEquals', 'AWS:SourceVPCE', 'vpce-1')),
    deny(when('NotIpAddress', 'aws:SourceIp', 'REPLACE_ME with the address range for vpce-1')),
    'obstacle',
  ],
  [
    'an Allow inside a VPC',
    allow(when('StringEquals', 'aws:SourceVpce', 'vpce-1')),
    undefined,
    'allow-left-out',
  ],
  [
    'a Deny for another service',
    deny({ Action: 'sqs:*', ...when('StringEquals', 'aws:SourceVpc', 'a') }),
    SAME,
  ],
  [
    'a Deny outside an organization',
    deny(when('StringNotEquals', 'aws:PrincipalOrgID', 'o-1')),
    deny(when('StringNotEquals', 'aws:PrincipalAccount', [OWN, KEPT])),
    'obstacle',
  ],
  [
    'a Deny by unique ids',
    deny(when('StringNotLike', 'aws:userId', ['AROAAPP:*', OWN, 'AROAAPP:ann'])),
    deny(
      when('ArnNotEquals', 'aws:PrincipalArn', [
        app,
        iam(OWN, 'root'),
        'REPLACE_ME with the ARN for AROAAPP:ann',
      ]),
    ),
    'obstacle',
  ],
  ...[
    'aws:MultiFactorAuthPresent',
    'aws:ResourceTag/a',
    'aws:PrincipalTag/aws:cloudformation:stack-name',
    'jwt:groups',
  ].map(
    (key) =>
      [
        `a Deny by ${key}`,
        deny(when('StringEquals', key, 'false')),
        deny(when('StringEquals', `REPLACE_ME ${key}`, 'false')),
        'obstacle',
      ] as const,
  ),
  [
    'a Deny for a managed policy that is copied',
    deny(when('ArnEquals', 'iam:PolicyARN', MANAGED)),
    deny(when('ArnEquals', 'iam:PolicyARN', [MANAGED, COPY])),
  ],
  ...(
    [
      ['aws', '*', [iam(OWN, 'policy/from-aws/*')]],
      ['aws', 'Power?ser*', [COPY]],
      ['*', 'Power*', [COPY]],
      ['aws', 'ReadOnly*', []],
      ['*', '*', []],
    ] as const
  ).map(([account, name, added]) => {
    const pattern = iam(account, `policy/${name}`);
    return [
      `a Deny for the managed policies ${pattern}`,
      deny(when('ArnLike', 'iam:PolicyARN', pattern)),
      deny(when('ArnLike', 'iam:PolicyARN', [pattern, ...added])),
    ] as const;
  }),
  [
    'an Allow for all managed policies',
    allow(when('ArnLike', 'iam:PolicyARN', iam('aws', 'policy/*'))),
    SAME,
  ],
  [
    'a Deny for a managed policy in another case',
    deny(when('StringEqualsIgnoreCase', 'iam:PolicyARN', MANAGED.toLowerCase())),
    deny(when('StringEqualsIgnoreCase', 'iam:PolicyARN', [MANAGED.toLowerCase(), COPY])),
  ],
  [
    "an Allow for the account's own policies",
    allow(when('ArnLike', 'iam:PolicyARN', iam(OWN, 'policy/*'))),
    SAME,
    'obstacle',
  ],
  [
    "a Deny for all but the account's own boundaries",
    deny(when('StringNotLike', 'iam:PermissionsBoundary', iam(OWN, 'policy/*'))),
    SAME,
    'obstacle',
  ],
  [
    "an Allow for a team's policies",
    allow(when('ArnLike', 'iam:PolicyARN', iam(OWN, 'policy/team/*'))),
    SAME,
  ],
  [
    'an Allow for all policies',
    allow(when('ArnLike', 'iam:PolicyARN', [iam(OWN, 'policy/*'), iam('aws', 'policy/*')])),
    SAME,
  ],
  [
    "a Deny by a key's tag",
    deny({ Action: 'kms:*', ...when('StringEquals', 'aws:ResourceTag/a', 'b') }),
    SAME,
  ],
  ['a Deny without TLS', deny(when('Bool', 'aws:SecureTransport', false)), SAME],
  ['an Allow for an address', allow(when('IpAddress', 'aws:SourceIp', '10.0.0.0/8')), SAME, 'obstacle'],
  [
    'a variable with a unique id',
    allow({ Resource: `arn:aws:s3:::home/\${aws:userid}/*` }),
    SAME,
    'obstacle',
  ],
  ["MinIO's administration", { Effect: 'Allow', Action: 'admin:*' }, undefined, 'unknown-action'],
];

test('a Deny for a managed policy covers an earlier copy, and the policy in this partition', () => {
  const denyFor = (...arns: readonly string[]) => deny(when('ArnEquals', 'iam:PolicyARN', arns));
  const inGovCloud = MANAGED.replace('arn:aws:', 'arn:aws-us-gov:');
  for (const [original, more] of [
    [MANAGED, { copies: new Map(), earlierCopies: [COPY] }],
    [inGovCloud, { copies: new Map([[inGovCloud, COPY]]) }],
  ] as const)
    assert.equal(digestOf(translate(denyFor(original), OWN, more).result), digestOf(denyFor(MANAGED, COPY)));
});

test('an issuer loses its last slash, as the names of providers do here', () => {
  const statementFor = (issuer: string) =>
    deny({ Resource: iam(OWN, `oidc-provider/${issuer}`), ...when('StringEquals', `${issuer}:sub`, 'a/') });
  assert.equal(
    digestOf(translate(statementFor('example.com/a/')).result),
    digestOf(statementFor('example.com/a')),
  );
});

for (const [name, statement, left, cause] of cases)
  test(`${name}: ${cause ?? 'no remark'}`, () => {
    const { result, notes, obstacles } = translate(statement);
    assert.equal(digestOf(result), digestOf(left === SAME ? statement : left), JSON.stringify(result));
    assert.deepEqual([...notes, ...obstacles.map(() => 'obstacle')], cause === undefined ? [] : [cause]);
  });

test("another account number changes ARNs, but not a bucket's name or an encryption context", () => {
  const statementIn = (account: string) =>
    deny({
      Principal: { AWS: [iam(account, 'role/jobs/app')] },
      Resource: [`arn:aws:s3:::logs-${OWN}/*`],
      Condition: { StringEquals: { 'kms:CallerAccount': [account], 'kms:EncryptionContext:owner': [app] } },
    });
  assert.deepEqual(translate(statementIn(OWN), '333333333333').result, [statementIn('333333333333')]);
});
