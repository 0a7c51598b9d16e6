/**
 * The schema of an init file, which lists the resources that a server creates at startup. Its JSON schema is
 * published as schemas/init.json.
 */

import type { InitItem, InitSection } from '@lockholm/platform/service/init/section';
import { members } from '@lockholm/platform/service/init/section';
import { services } from '@lockholm/service-registry';
import Type, { type Static } from 'typebox';

/** The lists that a document can have, in the order in which they are applied. */
export const sections: readonly InitSection[] = (
  await Promise.all(services.map(({ init }) => (init === 'none' ? [] : init())))
).flat();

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
    ...Object.fromEntries(sections.map(({ name, item }) => [name, Type.Optional(Type.Array(item))])),
  },
  {
    ...members,
    $schema: 'https://json-schema.org/draft/2020-12/schema',
    title: 'Resources that a Lockholm server creates at startup',
  },
);

export type InitDocument = Static<typeof initSchema> & Readonly<Record<string, unknown>>;

export const itemsOf = (document: InitDocument, { name }: InitSection) =>
  (document[name] ?? []) as readonly InitItem[];
