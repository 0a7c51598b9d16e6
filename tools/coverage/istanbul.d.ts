/** What report.ts uses of Istanbul, whose packages have no types. */

declare module 'istanbul-lib-coverage' {
  export interface Totals {
    readonly covered: number;
    readonly total: number;
    readonly pct: number;
  }
  export interface Summary extends Record<'branches' | 'statements' | 'functions', Totals> {
    merge(other: Summary): Summary;
  }
  export interface FileCoverage {
    readonly path: string;
    toSummary(): Summary;
  }
  const library: {
    createFileCoverage(data: object): FileCoverage;
    createCoverageSummary(): Summary;
    createCoverageMap(): { addFileCoverage(file: FileCoverage): void };
  };
  export default library;
}

declare module 'istanbul-lib-report' {
  const library: {
    createContext(options: { dir: string; coverageMap: object; sourceFinder(path: string): string }): object;
  };
  export default library;
}

declare module 'istanbul-reports' {
  const library: { create(name: 'html'): { execute(context: object): void } };
  export default library;
}
