/**
 * Manages keyboard focus and scrolling when the user moves between pages. The console is a single-page
 * application, so the browser does not do this itself.
 */
import { type ReactNode, useEffect, useRef } from 'react';
import { NavigationType, useLocation, useNavigationType } from 'react-router';

const ID = 'content';
const focusContent = (): void => document.getElementById(ID)?.focus({ preventScroll: true });

/**
 * A button that skips the navigation. It is the Tab key's first stop, and is visible only while it has the
 * focus.
 */
export const SkipButton = () => (
  <button type="button" className="skip" onClick={focusContent}>
    Skip to the content
  </button>
);

/**
 * Wraps the current page. A new page gets the focus and scrolls to its top. After Back, the browser restores
 * the scroll position.
 */
export function Content({ children }: { readonly children: ReactNode }) {
  const { pathname, search } = useLocation();
  const type = useNavigationType();
  // A page is identified by its path and by `subject`, the resource of a custody page. Other parameters, such
  // as filters, change the state of the same page.
  const page = `${pathname} ${new URLSearchParams(search).get('subject')}`;
  const shown = useRef(page);
  useEffect(() => {
    if (shown.current === page) return;
    shown.current = page;
    focusContent();
    if (type !== NavigationType.Pop) scrollTo(0, 0);
  }, [page, type]);
  return (
    <div id={ID} tabIndex={-1}>
      {children}
    </div>
  );
}
