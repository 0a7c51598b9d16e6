/** What the report's worker thread needs to complete `Sources`, and to restrict them. */

// The implementation of `Sources.hsm`.

export type { ClusterParts } from './hsms/cluster-parts.ts';
export { Clusters } from './hsms/clusters.ts';

// One tenant's view.

export { restrictSources } from './tenant/sources.ts';
