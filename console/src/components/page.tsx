import BreadcrumbGroup from '@cloudscape-design/components/breadcrumb-group';
import ContentLayout from '@cloudscape-design/components/content-layout';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { ReactNode } from 'react';
import { useLinks } from './link.tsx';

interface PageProps {
  /** The heading, the last breadcrumb and the title of the window. */
  readonly title: string;
  readonly description?: ReactNode;
  readonly actions?: ReactNode;
  /** The pages above this one. */
  readonly parents?: readonly { readonly text: string; readonly path: string }[];
  readonly children: ReactNode;
}

/** The frame of every page. */
export function Page({ title, description, actions, parents = [], children }: PageProps) {
  const { hrefOf, onFollow } = useLinks();
  const crumbs = [
    ...parents.map(({ text, path }) => ({ text, href: hrefOf(path) })),
    { text: title, href: '' },
  ];
  return (
    <ContentLayout
      breadcrumbs={
        parents.length > 0 && <BreadcrumbGroup ariaLabel="Breadcrumbs" items={crumbs} onFollow={onFollow} />
      }
      header={
        <Header variant="h1" description={description} actions={actions}>
          {title}
        </Header>
      }
    >
      <title>{`${title} | Lockholm`}</title>
      <SpaceBetween size="l">{children}</SpaceBetween>
    </ContentLayout>
  );
}
