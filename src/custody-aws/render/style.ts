/**
 * The style sheet of the custody report on AWS, for phones, desktops and A4 paper. Colour is never the only
 * cue.
 */
import { Html } from '@lockholm/custody-rules/html';

export const awsStyle = new Html(`
:root { --ink: #0f141a; --soft: #4d5560; --line: #d9dde3; }
* { box-sizing: border-box; print-color-adjust: exact; }
body { margin: 0; background: #fff; color: var(--ink); font: 1rem/1.5 system-ui, sans-serif; overflow-wrap: break-word; }
header { background: #161d26; color: #fff; } header div, main { max-width: 68rem; margin: 0 auto; padding: .9rem 1.5rem; }
header div { display: flex; flex-wrap: wrap; gap: .2rem 2rem; justify-content: space-between; }
h1 { font-size: 1.75rem; line-height: 1.2; margin: 1rem 0; } h2 { font-size: 1.3rem; margin: 2.4rem 0 .5rem; } h3 { font-size: 1rem; margin: 0; }
p, ul { margin: .4rem 0; } ul { padding-left: 1.2rem; } .soft, small { color: var(--soft); font-size: .875rem; font-weight: 400; } small { display: block; }
code, pre { font: .8rem/1.4 ui-monospace, monospace; overflow-wrap: anywhere; white-space: pre-wrap; } code { color: var(--soft); }
.permanently { --tone: #b3100a; --back: #ffe2df; --bar: #d63a2f; } .until-revoked { --tone: #744a00; --back: #ffedb8; --bar: #f2b632; }
.not-known { --tone: #424650; --back: #ebebf0; --bar: #a4a9b3; } .only-through { --tone: #0b4f9e; --back: #dbebfd; --bar: #3d8ae0; }
.on-trust { --tone: #4a3590; --back: #ece7fb; --bar: #8f7ad6; } .no { --tone: #00631f; --back: #cff3d4; --bar: #2f9e4f; }
.level { display: inline-block; padding: .1rem .55rem; margin: .1rem 0; border-radius: .4rem; background: var(--back); color: var(--tone); font-weight: 650; font-size: .875rem; white-space: nowrap; }
.demo { padding: .5rem 1rem; border: 2px dashed var(--ink); border-radius: .6rem; font-weight: 650; }
.two { display: grid; grid-template-columns: 1fr 1fr; gap: 1rem; }
.answer, .card { padding: 1rem 1.25rem; border-radius: .75rem; break-inside: avoid; } .card { border: 1px solid var(--line); }
.answer { background: var(--back); } .answer b { display: block; color: var(--tone); font-size: 1.75rem; line-height: 1.2; }
.chart { display: grid; grid-template-columns: 17rem 1fr; gap: .5rem 1rem; align-items: center; margin: 1rem 0; }
.bar { display: flex; gap: 2px; height: 2.4rem; } .bar span { min-width: 2.4rem; padding: 0 .6rem; border-radius: .3rem; background: var(--back); border-bottom: .3rem solid var(--bar);
  color: var(--tone); font-weight: 650; line-height: 2.2rem; white-space: nowrap; overflow: hidden; }
.legend { display: grid; grid-template-columns: max-content 1fr; gap: 0 .8rem; align-items: baseline; }
table { width: 100%; border-collapse: collapse; margin: .6rem 0; font-size: .875rem; }
th, td { text-align: left; vertical-align: baseline; padding: .45rem .8rem .45rem 0; border-bottom: 1px solid var(--line); } thead th { color: var(--soft); vertical-align: bottom; }
tbody th { min-width: 10rem; } .list td { min-width: 7rem; } a { color: inherit; }
.finding { margin: .8rem 0; } .finding > ul > li { margin: .5rem 0; overflow-wrap: anywhere; } .finding ul ul { font-size: .875rem; margin: .1rem 0; }
summary { cursor: pointer; padding: .4rem 0; font-weight: 600; } .list th { overflow-wrap: anywhere; }
@media screen and (max-width: 46rem) {
  header div, main { padding: .8rem 1rem; } h1 { font-size: 1.4rem; } .two, .chart, .legend { grid-template-columns: minmax(0, 1fr); }
  thead { display: none; } table, tbody, tr, th, td { display: block; } tr { padding: .6rem 0; border-bottom: 1px solid var(--line); }
  th, td { padding: .1rem 0; border: 0; overflow-wrap: anywhere; } td::before { content: attr(data-label) ' '; color: var(--soft); } .bar i { display: none; } .legend .level { justify-self: start; }
}
.bar i { font-style: normal; }
@page { size: A4; margin: 14mm; }
@media print { html { font-size: 9pt; } h2, h3 { break-after: avoid; } tr { break-inside: avoid; } details:not([open]) { display: none; } }
`);
