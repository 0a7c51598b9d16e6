/** The Resource Groups Tagging API, by which inventories such as Cloud Custodian find resources. */
import type { Operation, Service } from '../../core/call.ts';
import type { Json } from '../../core/json.ts';
import { requestParameters } from '../../core/request-parameters.ts';
import { serviceOperations } from '../../core/service-operations.ts';
import type { OperationModel } from '../../core/shapes/operation-model.ts';
import { operations as model } from '../../core/shapes/resourcegroupstaggingapi.ts';
import { invalidParameter } from './errors.ts';
import type { TaggingRow } from './handler.ts';
import { getResources } from './operations/get-resources.ts';
import { getTagKeys } from './operations/get-tag-keys.ts';
import { getTagValues } from './operations/get-tag-values.ts';
import { tagResources } from './operations/tag-resources.ts';
import { untagResources } from './operations/untag-resources.ts';
import type { Tagging } from './tagging.ts';

export const TAGGING_PRINCIPAL = 'tagging.amazonaws.com';

const operationTable: Readonly<Record<string, TaggingRow>> = {
  GetResources: getResources,
  GetTagKeys: getTagKeys,
  GetTagValues: getTagValues,
  TagResources: tagResources,
  UntagResources: untagResources,
};

/** Creates the tagging service. Operations that are not implemented fail with InvalidParameterException. */
export const taggingService = (tagging: Tagging): Service => ({
  name: 'tagging',
  eventSource: TAGGING_PRINCIPAL,
  operations: serviceOperations({
    model,
    table: new Map(Object.entries(operationTable)),
    build: (shapes, row) => build(shapes, row, tagging),
    unsupported: (name) => invalidParameter(`${name} is not supported yet.`),
  }),
});

function build({ name, input, output }: OperationModel, row: TaggingRow, tagging: Tagging): Operation {
  const audit = requestParameters(input, row.audit);
  return {
    name,
    input,
    output,
    readOnly: row.readOnly,
    resolve: (_input, call) => ({
      resolved: null,
      targets: [{ action: row.action, resource: '*', account: call.account }],
    }),
    run: (given, call) => row.run(given, call, tagging),
    audit: (given) => audit(given as Readonly<Record<string, Json>>),
  };
}
