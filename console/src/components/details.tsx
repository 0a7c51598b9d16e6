/** Building blocks for a resource's page: a panel of labelled values, a row of buttons, and tabs. */
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import Tabs from '@cloudscape-design/components/tabs';
import type { ReactNode } from 'react';
import { useSearchParams } from 'react-router';

/** The narrowest column, in pixels, that fits a state or an ID. A phone has room for only one. */
export const MIN_COLUMN_WIDTH = 220;

interface DetailsProps {
  readonly title: string;
  readonly description?: ReactNode;
  readonly actions?: ReactNode;
  /** Values by their label. Those that are false, empty or undefined are omitted. */
  readonly items: Readonly<Record<string, ReactNode>>;
}

export const Details = ({ title, description, actions, items }: DetailsProps) => (
  <Container
    header={
      <Header description={description} actions={actions && <Actions>{actions}</Actions>}>
        {title}
      </Header>
    }
  >
    <KeyValuePairs
      columns={3}
      minColumnWidth={MIN_COLUMN_WIDTH}
      items={Object.entries(items).flatMap(([label, value]) => (value ? [{ label, value }] : []))}
    />
  </Container>
);

export const Actions = ({ children }: { readonly children: ReactNode }) => (
  <div className="actions">{children}</div>
);

export interface Tab {
  readonly id: string;
  readonly label: string;
  readonly content: ReactNode;
}

/** Tabs whose selection is stored in the URL. Only the selected tab is rendered, so only it loads data. */
export function PageTabs({ tabs }: { readonly tabs: readonly Tab[] }) {
  const [search, setSearch] = useSearchParams();
  const active = tabs.find(({ id }) => id === search.get('tab')) ?? tabs[0];
  return (
    <Tabs
      tabs={tabs}
      activeTabId={active?.id ?? ''}
      onChange={({ detail }) => setSearch({ tab: detail.activeTabId }, { replace: true })}
    />
  );
}
