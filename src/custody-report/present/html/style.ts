/**
 * The style sheet of the HTML custody report, for phones, desktops and A4 paper, in light and dark mode.
 * Colour is never the only cue.
 */
import { Html } from '@lockholm/custody-rules/html';

export const style = new Html(`
:root { color-scheme: light dark; --ink: #1b1f24; --soft: #59636e; --paper: #fff; --line: #d1d9e0; --open: #a3231c;
  --open-back: #fdecea; --part: #7a4f00; --part-back: #fff5dc; --shut: #1f6f43; --shut-back: #e7f5ec;
  --own: #0b4f9e; --own-back: #e0edfd; --grey-back: #ebebf0; }
@media (prefers-color-scheme: dark) {
  :root { --ink: #e6edf3; --soft: #9ba7b4; --paper: #0f1419; --line: #35404b; --open: #ffb4ab; --open-back: #4a1512;
    --part: #ffd479; --part-back: #40300a; --shut: #8fd9ab; --shut-back: #10331f; --own: #9cc9ff; --own-back: #0b2747; --grey-back: #272d36; }
}
* { box-sizing: border-box; }
body { margin: 0 auto; padding: 2rem 1.25rem; max-width: 60rem; background: var(--paper); color: var(--ink);
  font: 1rem/1.5 system-ui, sans-serif; overflow-wrap: anywhere; }
h1 { font-size: 1.9rem; line-height: 1.2; margin: 0; } h2 { font-size: 1.25rem; margin: 2rem 0 0; } h3 { font-size: 1rem; margin: 1.2rem 0 .3rem; }
code { font: .9em ui-monospace, monospace; } p, ul { margin: .4rem 0; } ul { padding-left: 1.2rem; } a { color: inherit; }
.soft, .note { color: var(--soft); font-size: .9rem; font-weight: 400; }
table { width: 100%; border-collapse: collapse; margin: 1rem 0; font-size: .95rem; }
th, td { text-align: left; vertical-align: top; padding: .45rem .7rem; border-bottom: 1px solid var(--line); }
thead th { color: var(--soft); font-weight: 600; overflow-wrap: normal; } tbody th { font-weight: 600; }
.verdict { font-weight: 600; border-left: .3rem solid currentColor; }
.permanently { color: var(--open); background: var(--open-back); }
.until-revoked { color: var(--part); background: var(--part-back); }
.not-known { color: var(--ink); background: var(--grey-back); }
.only-through { color: var(--own); background: var(--own-back); }
.no { color: var(--shut); background: var(--shut-back); }
.warning { color: var(--open); background: var(--open-back); border-left: .3rem solid currentColor; padding: .6rem .8rem; margin: 1rem 0; }
summary { cursor: pointer; padding: .5rem 0; } details { border-bottom: 1px solid var(--line); }
.rest { margin-top: 2rem; border-top: 1px solid var(--line); } .subject summary b { margin-right: .4rem; }
.findings { padding-left: 1.6rem; } .findings li { margin: .4rem 0; } .findings b { color: var(--open); }
.wide { overflow-x: auto; } .wide table { font-size: .85rem; } .wide th, .wide td { padding: .4rem; } .wide td { overflow-wrap: normal; } .wide .note { font-size: .75rem; }
.wide tbody th { min-width: 12rem; } .wide thead th { max-width: 5.5rem; font-size: .72rem; overflow-wrap: break-word; vertical-align: bottom; }
.path { list-style: none; margin: 1.2rem 0; padding: 0; font-size: .9rem; line-height: 1.35; break-inside: avoid; }
.path li { position: relative; display: grid; grid-template-columns: 14rem 1fr; gap: .2rem 1rem; padding: .45rem .7rem; border: 1px solid var(--line); border-radius: .4rem; }
.path li + li { margin-top: 1.2rem; } .path li + li::before { content: '↓'; position: absolute; left: 1.5rem; top: -1.25rem; color: var(--ink); }
.path .end { display: block; border-color: currentColor; } .path .note { grid-column: 2; font-size: .85rem; }
.legend th { width: 12rem; }
footer { margin-top: 1.5rem; }
@media (min-width: 40.01rem), print { .answers th:first-child { width: 40%; } }
@media screen and (min-width: 60rem) {
  .wide { position: relative; left: 50%; translate: -50%; width: min-content; min-width: 100%; max-width: calc(100vw - 2.5rem); }
}
@media (max-width: 40rem) {
  body { padding: 1.25rem 1rem; } h1 { font-size: 1.5rem; }
  .path li, .path .note { display: block; }
  .stacked thead { display: none !important; } .stacked, .stacked tbody, .stacked tr, .stacked th, .stacked td { display: block; }
  .stacked tr { border: 1px solid var(--line); margin: .7rem 0; } .stacked td::before { content: attr(data-label) ': '; color: var(--soft); font-weight: 400; }
}
@page { size: A4; margin: 16mm; }
@media print {
  :root { --ink: #000; --soft: #444; --paper: #fff; --line: #999; --open: #8c1d18; --open-back: #fff; --part: #6b4600;
    --part-back: #fff; --shut: #14532d; --shut-back: #fff; --own: #0b4f9e; --own-back: #fff; --grey-back: #fff; }
  html { font-size: 10pt; } body { max-width: none; padding: 0; } th, td { padding: .3rem .5rem; }
  h2, h3 { break-after: avoid; } tr { break-inside: avoid; } a { text-decoration: none; }
  details:not([open]), .rest:not(:has(details[open])) { display: none; }
}
`);
