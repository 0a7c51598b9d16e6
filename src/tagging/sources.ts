/**
 * Adapts the taggable resource types of all services to one interface for the tagging API. Reads go to the
 * database, and changes go through the resource's own service.
 */

import { tagEntries } from '@lockholm/platform/auth/tag-conditions';
import type { OperationRequest, ServiceCall } from '@lockholm/platform/service/operation';
import type { Platform } from '@lockholm/platform/service/platform';
import type { ResourceType, TagAccess } from '@lockholm/platform/service/resource';
import { parseResourceArn } from '@lockholm/platform/service/resource';
import type { ResourceSource, Tags } from './tagging.ts';

export const resourceSources = (platform: Platform): readonly ResourceSource[] =>
  platform.services.flatMap(({ name, resources }) =>
    resources.flatMap((type) => (type.tags === 'none' ? [] : [sourceOf(name, type, type.tags, platform)])),
  );

function sourceOf(
  service: string,
  type: ResourceType<object>,
  access: TagAccess<object>,
  { rows, invoke }: Platform,
): ResourceSource {
  const tagsOf = (row: object | undefined): Tags => Object.fromEntries(row ? tagEntries(access.of(row)) : []);
  return {
    type: type.type,
    async list(scope, after, limit) {
      const found = await type.list(rows, scope, after, limit);
      return found.map(([id, row]) => ({ id, arn: type.arn(scope, id), tags: tagsOf(row) }));
    },
    named(arn, scope) {
      const at = parseResourceArn(type, arn, scope);
      if (at === undefined) return undefined;
      const isHere = at.account === scope.account && at.region === scope.region;
      const change = async (call: ServiceCall, request: OperationRequest): Promise<void> => {
        // Refuse an ARN of another account or Region. The service receives only the name, which could match
        // one of the caller's own resources.
        // Without a row, `require` throws the service's own "not found" error.
        if (!isHere) type.require(undefined, arn);
        await invoke(service, request, call);
      };
      return {
        async find() {
          const found = isHere ? await type.find(rows, at) : undefined;
          return found && { arn, tags: tagsOf(found.value) };
        },
        tag: (call, tags) =>
          change(
            call,
            access.tag(
              at.name,
              Object.entries(tags).map(([Key, Value]) => ({ Key, Value })),
            ),
          ),
        untag: (call, keys) => change(call, access.untag(at.name, keys)),
      };
    },
  };
}
