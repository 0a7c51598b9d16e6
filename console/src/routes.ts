/**
 * The list of the console's areas (groups of pages under one path), in the order of the navigation. See
 * "Adding a page" in console/README.md.
 */
import { type ComponentType, lazy } from 'react';

export interface Area {
  /** A route of React Router. With `/*` at its end, the component has `<Routes>` of its own. */
  readonly path: string;
  readonly component: ComponentType;
  /** The entries of the navigation. */
  readonly links: readonly { readonly text: string; readonly path: string; readonly section?: string }[];
}

export const areas: readonly Area[] = [
  { path: '/', component: lazy(() => import('./home/home.tsx')), links: [{ text: 'Home', path: '/' }] },
  {
    path: '/custody/*',
    component: lazy(() => import('./custody/routes.tsx')),
    links: [
      { text: 'Custody report', path: '/custody' },
      { text: 'Encryption options', path: '/custody/options' },
    ],
  },
  {
    path: '/activity/*',
    component: lazy(() => import('./activity/routes.tsx')),
    links: [
      { section: 'Activity', text: 'Log', path: '/activity' },
      { section: 'Activity', text: 'Key use', path: '/activity/key-use' },
      { section: 'Activity', text: 'Operator actions', path: '/activity/operator' },
    ],
  },
  {
    path: '/keys/*',
    component: lazy(() => import('./keys/routes.tsx')),
    links: [
      { section: 'Keys', text: 'Customer managed keys', path: '/keys' },
      { section: 'Keys', text: 'AWS managed keys', path: '/keys/aws-managed' },
      { section: 'Keys', text: 'Custom key stores', path: '/keys/stores' },
    ],
  },
  {
    path: '/hsms/*',
    component: lazy(() => import('./hsms/routes.tsx')),
    links: [{ section: 'Keys', text: 'HSM clusters', path: '/hsms' }],
  },
  {
    path: '/buckets/*',
    component: lazy(() => import('./buckets/routes.tsx')),
    links: [{ section: 'Storage', text: 'Buckets', path: '/buckets' }],
  },
  {
    path: '/volumes/*',
    component: lazy(() => import('./volumes/routes.tsx')),
    links: [
      { section: 'Storage', text: 'Volumes', path: '/volumes' },
      { section: 'Storage', text: 'Snapshots', path: '/volumes/snapshots' },
    ],
  },
  {
    path: '/usage',
    component: lazy(() => import('./usage/usage.tsx')),
    links: [{ section: 'Storage', text: 'Usage', path: '/usage' }],
  },
  {
    path: '/access/*',
    component: lazy(() => import('./access/routes.tsx')),
    links: [
      { section: 'Access', text: 'People', path: '/access/people' },
      { section: 'Access', text: 'Users', path: '/access/users' },
      { section: 'Access', text: 'Groups', path: '/access/groups' },
      { section: 'Access', text: 'Roles', path: '/access/roles' },
      { section: 'Access', text: 'Policies', path: '/access/policies' },
    ],
  },
];

/** Returns the path of the navigation's entry that a page belongs to. */
export const navigationLinkOf = (page: string): string | undefined =>
  areas
    .flatMap(({ links }) => links.map(({ path }) => path))
    .filter((path) => page === path || page.startsWith(`${path}/`))
    .toSorted((a, b) => b.length - a.length)[0];
