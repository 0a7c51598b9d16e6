/** The home page's list of problems. It reports that there are none only if every check has succeeded. */
import Alert from '@cloudscape-design/components/alert';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { type UseQueryResult, useQueries } from '@tanstack/react-query';
import type { ReactElement } from 'react';
import { UNCHECKED_RESOURCES } from '../../../src/base/aws/keys-at-risk.ts';
import { isDisconnected } from '../../../src/base/aws/usability.ts';
import { counted } from '../../../src/base/text/counted.ts';
import { type ListKeysAtRiskResponse, lockholm } from '../api/lockholm.ts';
import { useCall } from '../api/queries.ts';
import { useRegion } from '../api/session.ts';
import { LinkButton } from '../components/link.tsx';
import { Loading } from '../components/loaded.tsx';
import { Prose } from '../components/prose.tsx';
import { useBackends } from '../hsms/queries.ts';
import { type Backends, clusterProblem, type Problem, storeProblem } from '../usability/problems.ts';
import { Advice, CheckAgainButton } from '../usability/usability.tsx';
import { RiskAlert } from './risk-alert.tsx';

/** The most keys at risk that are described. */
const MAX_RISKS = 5;

export function Attention() {
  const backends = useBackends();
  const risks = useCall(lockholm, 'ListKeysAtRisk', {});
  const backups = useBackups(backends);
  const checks: Readonly<Record<string, readonly UseQueryResult[]>> = {
    'Key stores': [backends.stores],
    'HSM clusters': [backends.clusters],
    'Keys at risk': [risks],
    Backups: backups.queries,
  };
  const failures = Object.entries(checks).flatMap(([name, queries]) => {
    const error = queries.find((query) => query.error)?.error;
    return error ? (
      <li key={name}>
        <Prose>{`${name}: ${error.message}`}</Prose>
      </li>
    ) : (
      []
    );
  });
  const isLoading = Object.values(checks)
    .flat()
    .some(({ isFetching }) => isFetching);
  const alerts = [
    ...backendAlerts(backends),
    ...(risks.data ? riskAlerts(risks.data) : []),
    ...backups.alerts,
  ];
  return (
    <Container
      header={
        <Header
          description={`Covers the key stores and HSMs in ${useRegion()}, keys at risk in all Regions, and the backup of keys.`}
          actions={<CheckAgainButton />}
        >
          Needs attention
        </Header>
      }
    >
      <SpaceBetween size="s">
        {alerts}
        {failures.length > 0 && (
          <Alert type="warning" header="Some checks could not be made">
            <ul>{failures}</ul>
          </Alert>
        )}
        {isLoading && <Loading />}
        {!isLoading && alerts.length + failures.length === 0 && (
          <StatusIndicator type="success">These checks found no problems.</StatusIndicator>
        )}
      </SpaceBetween>
    </Container>
  );
}

/**
 * Returns an alert for each key store with a problem, and for each such cluster that has no store. As in
 * `lockholm status`, a store that its owner has disconnected has no problem.
 */
function backendAlerts(backends: Backends): readonly ReactElement[] {
  const stores = backends.stores.isSuccess ? backends.stores.data : [];
  const clusters = (backends.clusters.data ?? []).filter(
    ({ ClusterId, State }) =>
      State !== 'DELETED' && !stores.some((store) => store.CloudHsmClusterId === ClusterId),
  );
  const alertFor = (name: string, path: string, problem: Problem | undefined) =>
    problem === undefined || problem.kind === 'loading' ? (
      []
    ) : (
      <Alert
        key={path}
        type={problem.kind === 'unusable' ? 'error' : 'warning'}
        header={`${name}. ${problem.title}`}
        action={
          <LinkButton to={path} ariaLabel={`Open ${name}`}>
            Open
          </LinkButton>
        }
      >
        <Advice {...problem} />
      </Alert>
    );
  return [
    ...stores
      .filter((store) => !isDisconnected(store.ConnectionState))
      .flatMap((store) =>
        alertFor(
          `Key store ${store.CustomKeyStoreName}`,
          `/keys/stores/${store.CustomKeyStoreId}`,
          storeProblem(store, backends),
        ),
      ),
    ...clusters.flatMap((cluster) =>
      alertFor(
        `Cluster ${cluster.ClusterId}`,
        `/hsms/${cluster.ClusterId}`,
        clusterProblem(cluster, backends),
      ),
    ),
  ];
}

function riskAlerts({
  Keys,
  Omitted,
  Unreadable,
  IsIncomplete,
}: ListKeysAtRiskResponse): readonly ReactElement[] {
  const open = Keys.filter(({ IsAcknowledged }) => !IsAcknowledged);
  // Acknowledged losses are listed last. So if the list has one, all omitted losses are acknowledged too.
  const more = open.slice(MAX_RISKS).length + (open.length === Keys.length ? Omitted : 0);
  return [
    ...open.slice(0, MAX_RISKS).map((risk) => <RiskAlert key={risk.KeyArn} risk={risk} />),
    more > 0 && (
      <Alert key="more" type="error" header={`${counted(more, 'more key is', 'more keys are')} at risk`}>
        <Advice advice="To list the keys at risk:" command="lockholm key list --at-risk" />
      </Alert>
    ),
    Unreadable > 0 && (
      <Alert key="damaged" type="error">
        {counted(Unreadable, 'damaged key', 'damaged keys')} could not be checked. Tell the server’s operator.
      </Alert>
    ),
    IsIncomplete && (
      <Alert key="incomplete" type="warning">
        {UNCHECKED_RESOURCES}
      </Alert>
    ),
  ].filter((alert) => alert !== false);
}

/** Checks the backup of the server's keys, and that of each cluster which has keys. */
function useBackups({ clusters }: Backends) {
  const activated = (clusters.data ?? []).filter(({ State }) => State === 'ACTIVE' || State === 'DEGRADED');
  const ids = [undefined, ...activated.map(({ ClusterId }) => ClusterId)];
  const queries = useQueries({
    queries: ids.map((ClusterId) => ({
      queryKey: [lockholm.name, 'DescribeKeyBackup', { ClusterId }],
      queryFn: () => lockholm.call('DescribeKeyBackup', { ClusterId }),
    })),
  });
  const ofServer = queries[0]?.data?.Problem;
  const alerts = ids.flatMap((id, i) => {
    const { Problem, SecretsProblem } = queries[i]?.data ?? {};
    // A cluster repeats a problem of the server's own backup.
    const isRepeated = id !== undefined && Problem === ofServer;
    const problems = [isRepeated ? undefined : Problem, SecretsProblem].filter((each) => each !== undefined);
    if (problems.length === 0) return [];
    const header = `${id === undefined ? 'Your keys' : `The keys of ${id}`} are not safely backed up`;
    return (
      <Alert key={header} type="warning" header={header}>
        <Prose>{problems.join(' ')}</Prose>
      </Alert>
    );
  });
  return { queries, alerts };
}
