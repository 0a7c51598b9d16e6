import { listOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { findPeopleNamed } from '@lockholm/platform/auth/person-search';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { OperatorParts } from '../parts.ts';

/** Returns the ids of the SSO users whose current or former name is `Name`, for a search of the audit log. */
export const findPeople = ({ rows }: OperatorParts) =>
  operatorOperation({
    name: 'FindPeople',
    input: structure({ Name: text }),
    output: structure({ Ids: listOf(text) }),
    readOnly: true,
    audit: [],
    run: async ({ Name }) => ({ Ids: [...(await findPeopleNamed(rows, Name)).ids] }),
  });
