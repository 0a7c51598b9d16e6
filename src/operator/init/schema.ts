/** The form of an init file. Its JSON schema is published as schemas/init.json. */
import Type, { type Static } from 'typebox';

const members = { additionalProperties: false };
const policy = (description: string) => Type.Object({}, { description });
const tags = Type.Optional(Type.Record(Type.String(), Type.String(), { description: 'Names and values.' }));
const region = Type.Optional(
  Type.String({ pattern: '^([a-z]+-){2,3}[0-9]{1,2}$', description: 'Default: the Region of the document.' }),
);
const path = Type.Optional(Type.String({ pattern: '^/([!-~]*/)?$' }));

const attached = Type.Optional(
  Type.Array(Type.String(), {
    description: 'Managed policies: names of those of the account, or ARNs.',
  }),
);
const inline = Type.Optional(
  Type.Record(Type.String(), policy('A policy document.'), { description: 'Inline policies, by name.' }),
);

const managedPolicy = Type.Object(
  {
    name: Type.String(),
    path,
    description: Type.Optional(Type.String()),
    document: policy('The policy document. A changed one becomes a new default version.'),
    tags,
  },
  members,
);

const user = Type.Object(
  {
    name: Type.String(),
    path,
    attached,
    policies: inline,
    tags,
    'access-keys': Type.Optional(
      Type.Array(Type.String({ pattern: '^\\w{16,128}$' }), {
        description: 'Ids of its access keys. Only with --dev, where any secret is accepted.',
      }),
    ),
  },
  members,
);

const role = Type.Object(
  {
    name: Type.String(),
    path,
    description: Type.Optional(Type.String()),
    trust: policy('The policy that says who may assume the role.'),
    attached,
    policies: inline,
    tags,
  },
  members,
);

const key = Type.Object(
  {
    aliases: Type.Optional(
      Type.Array(Type.String({ pattern: '^alias/.' }), { description: 'Such as alias/orders.' }),
    ),
    id: Type.Optional(
      Type.String({
        pattern: '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$',
        description: 'Only with --dev.',
      }),
    ),
    region,
    description: Type.Optional(Type.String()),
    spec: Type.Optional(Type.String({ description: 'KeySpec of the KMS API. Default: SYMMETRIC_DEFAULT.' })),
    usage: Type.Optional(Type.String({ description: 'KeyUsage of the KMS API.' })),
    material: Type.Optional(
      Type.String({
        pattern: '^[A-Za-z0-9+/]+={0,2}$',
        description:
          'Key material in base64, which is imported: 32 bytes for a symmetric key, PKCS #8 for a key pair.',
      }),
    ),
    policy: Type.Optional(policy('The key policy. Default: the account’s root and its policies decide.')),
    tags,
    rotate: Type.Optional(Type.Boolean({ description: 'Whether the key is rotated automatically.' })),
    enabled: Type.Optional(Type.Boolean()),
  },
  members,
);

const object = Type.Object(
  {
    key: Type.String({ minLength: 1 }),
    text: Type.Optional(Type.String()),
    base64: Type.Optional(Type.String({ pattern: '^[A-Za-z0-9+/]*={0,2}$' })),
    file: Type.Optional(Type.String({ description: 'A path from the folder of this file.' })),
    'content-type': Type.Optional(Type.String()),
  },
  { ...members, description: 'An object that is stored if there is none with its key.' },
);

const bucket = Type.Object(
  {
    name: Type.String(),
    region,
    encryption: Type.Optional(
      Type.Object(
        {
          key: Type.String({ description: 'An alias, id or ARN of a KMS key.' }),
          'bucket-key': Type.Optional(Type.Boolean()),
        },
        { ...members, description: 'SSE-KMS for new objects. Default: SSE-S3.' },
      ),
    ),
    versioning: Type.Optional(Type.Boolean()),
    policy: Type.Optional(policy('The bucket policy.')),
    tags,
    objects: Type.Optional(Type.Array(object)),
  },
  members,
);

export const initSchema = Type.Object(
  {
    account: Type.Optional(
      Type.String({
        pattern: '^[0-9]{12}$',
        description: 'The account of this document. Default: 000000000000.',
      }),
    ),
    'account-name': Type.Optional(Type.String({ minLength: 1, maxLength: 100 })),
    region: Type.Optional(
      Type.String({ pattern: '^([a-z]+-){2,3}[0-9]{1,2}$', description: 'Default: us-east-1.' }),
    ),
    policies: Type.Optional(Type.Array(managedPolicy)),
    users: Type.Optional(Type.Array(user)),
    roles: Type.Optional(Type.Array(role)),
    keys: Type.Optional(Type.Array(key)),
    buckets: Type.Optional(Type.Array(bucket)),
  },
  {
    ...members,
    $schema: 'https://json-schema.org/draft/2020-12/schema',
    title: 'Resources that a Lockholm server creates at startup',
  },
);

export type InitDocument = Static<typeof initSchema>;
export type InitPolicy = Static<typeof managedPolicy>;
export type InitUser = Static<typeof user>;
export type InitRole = Static<typeof role>;
export type InitKey = Static<typeof key>;
export type InitBucket = Static<typeof bucket>;
export type InitObject = Static<typeof object>;
