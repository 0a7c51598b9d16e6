/** Links within the console. Their paths omit the Region: `/keys`. */
import CloudscapeButton, { type ButtonProps } from '@cloudscape-design/components/button';
import CloudscapeLink, { type LinkProps } from '@cloudscape-design/components/link';
import { useHref, useNavigate } from 'react-router';
import { useRegion } from '../api/session.ts';

/** Returns the `href` and `onFollow` of a Cloudscape component that leads to `to`. */
export function useLinkTo(to: string) {
  const navigate = useNavigate();
  return {
    href: useHref(to),
    onFollow(event: CustomEvent): void {
      event.preventDefault();
      void navigate(to);
    },
  };
}

/** For components with many links: `hrefOf` makes each `href`, and `onFollow` follows it without a reload. */
export function useLinks() {
  const navigate = useNavigate();
  const prefix = `/${useRegion()}`;
  return {
    hrefOf: (path: string): string => prefix + path,
    onFollow(event: CustomEvent<{ readonly href?: string | undefined }>): void {
      event.preventDefault();
      void navigate(event.detail.href?.slice(prefix.length) ?? '/');
    },
  };
}

export const Link = ({ to, ...props }: LinkProps & { readonly to: string }) => (
  <CloudscapeLink {...props} {...useLinkTo(to)} />
);

export const LinkButton = ({ to, ...props }: ButtonProps & { readonly to: string }) => (
  <CloudscapeButton {...props} {...useLinkTo(to)} />
);
