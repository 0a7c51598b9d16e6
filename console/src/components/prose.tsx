import Link from '@cloudscape-design/components/link';

/** The URL of each guide. The build copies the guides, so they match the server and need no other host. */
const guides = import.meta.glob<string>(
  ['../../../docs/*/*.md', '../../../SECURITY.md', '!../../../docs/internals/*'],
  { eager: true, query: '?url', import: 'default' },
);

/** Matches a guide's path, and the section if one is named. */
const PATH = /(?<![\w/-])((?:docs\/[a-z-]+\/[a-z0-9-]+|SECURITY)\.md(?:#[\w-]+)?)/;

/**
 * Shows a message or advice, such as from the server. A guide that the text names by its path becomes a link,
 * which opens the guide as plain text in a new tab.
 */
export const Prose = ({ children = '' }: { readonly children: string | undefined }) =>
  children.split(PATH).map((part, position) => {
    const href = guides[`../../../${part.split('#')[0]}`];
    const key = `${position} ${part}`;
    return href === undefined ? (
      part
    ) : (
      <Link key={key} href={href} external variant="primary" fontSize="inherit">
        {part}
      </Link>
    );
  });
