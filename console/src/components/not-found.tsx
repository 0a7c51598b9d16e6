import { Link } from './link.tsx';
import { Page } from './page.tsx';

/** The page for an address that matches no route. */
export const NotFound = () => (
  <Page title="Page not found" description="The console has no page at this address.">
    <Link to="/">Go to the home page</Link>
  </Page>
);
