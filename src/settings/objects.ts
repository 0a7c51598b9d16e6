/** Checks the settings of the external bucket for objects, which rows/objects.ts declares. */
import type { Settings } from './table.ts';

/** Returns a message for each invalid combination of these settings. */
export function objectProblems(settings: Settings): readonly string[] {
  const { objects, objectsEndpoint, objectsCredentials, dev, devOpen, data, store } = settings;
  if (!objects) return objectsEndpoint ? ['objects-endpoint needs objects, such as s3://BUCKET/PREFIX'] : [];
  return [
    ...(objectsEndpoint === null ? ['objects needs objects-endpoint, the address of the store'] : []),
    // The credentials must be in a file. Environment variables would have to be passed to the API process,
    // and could not be replaced without a restart.
    ...(objectsCredentials === null ? ['objects needs objects-credentials, an AWS credentials file'] : []),
    ...(dev || devOpen || (data === ':memory:' && store === null)
      ? ['objects cannot be combined with dev or a temporary data folder, which would leave content behind']
      : []),
  ];
}
