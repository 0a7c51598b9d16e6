import { listOf, structure, text } from '../../../base/aws/operator-shapes.ts';
import { findPeopleNamed } from '../../platform/auth/person-search.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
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
