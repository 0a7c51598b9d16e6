/** The top bar, with the Region menu and the account menu (dark mode and sign-out). */

import TopNavigation, { type TopNavigationProps } from '@cloudscape-design/components/top-navigation';
import { useLocation } from 'react-router';
import { server } from '../api/server.ts';
import { region, useIdentity, useRegion } from '../api/session.ts';
import { useStore } from '../api/store.ts';
import { useLinkTo } from '../components/link.tsx';
import { navigationLinkOf } from '../routes.ts';
import { signOut } from '../sign-in/sign-in.ts';
import icon from './icon.svg';
import { isDark, toggleMode } from './theme.ts';

/**
 * The Regions in the menu if the server serves all Regions. The user can type any other Region into the URL.
 */
const COMMON_REGIONS = [
  'us-east-1 us-east-2 us-west-1 us-west-2 ca-central-1 sa-east-1',
  'eu-central-1 eu-central-2 eu-north-1 eu-south-1 eu-west-1 eu-west-2 eu-west-3',
  'ap-northeast-1 ap-northeast-2 ap-south-1 ap-southeast-1 ap-southeast-2',
].flatMap((line) => line.split(' '));

export function TopBar() {
  const { account, arn } = useIdentity();
  const mode = useStore(isDark) ? 'Light mode' : 'Dark mode';
  return (
    <div className="top-bar">
      <TopNavigation
        identity={{ title: 'Lockholm', logo: { src: icon, alt: '' }, ...useLinkTo('/') }}
        utilities={[
          useRegionMenu(),
          {
            type: 'menu-dropdown',
            iconName: 'user-profile',
            text: `${arn.split(/[:/]/).at(-1)} @ ${account}`,
            description: arn,
            items: [
              { id: 'mode', text: mode },
              { id: 'sign-out', text: 'Sign out' },
            ],
            onItemClick: ({ detail }) => (detail.id === 'mode' ? toggleMode() : signOut()),
          },
        ]}
      />
    </div>
  );
}

function useRegionMenu(): TopNavigationProps.Utility {
  const current = useRegion();
  const { pathname } = useLocation();
  const offered = server.regions.length > 0 ? server.regions : [...new Set([...COMMON_REGIONS, current])];
  return {
    type: 'menu-dropdown',
    text: current,
    ariaLabel: `Region: ${current}`,
    items: offered.map((id) => ({ id, text: id })),
    onItemClick({ detail: { id } }) {
      // The current resource does not exist in the other Region, so go to the list that it belongs to.
      history.pushState(null, '', `/${id}${navigationLinkOf(pathname) ?? '/'}`);
      region.set(id);
    },
  };
}
