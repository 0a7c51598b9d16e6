/**
 * Draws the access path behind a custody answer: the steps by which an *actor*, such as the operator or a
 * government, could reach the data. layout.ts computes the positions.
 */

import Icon, { type IconProps } from '@cloudscape-design/components/icon';
import { useId, useLayoutEffect, useRef, useState } from 'react';
import type { Diagram, DiagramNode, NodeKind } from '../api/lockholm.ts';
import { NODE_WIDTH, type Placement, place } from './layout.ts';
import { capitalize, icons, type Tone } from './verdict.tsx';

const kinds: Readonly<Record<NodeKind, { icon: IconProps.Name; caption: string }>> = {
  actor: { icon: 'user-profile', caption: 'Who' },
  party: { icon: 'user-profile', caption: 'Through' },
  machine: { icon: 'multiscreen', caption: 'Machine' },
  memory: { icon: 'grid-view', caption: 'Memory' },
  place: { icon: 'folder-open', caption: 'Storage' },
  secret: { icon: 'key', caption: 'Secret' },
  call: { icon: 'script', caption: 'API call' },
  use: { icon: 'view-full', caption: 'Plaintext' },
  data: { icon: 'file', caption: 'Data' },
};

/** Returns the diagram's nodes that are shown as numbered steps: those with a reason. */
const stepsOf = ({ Nodes }: Diagram): readonly DiagramNode[] =>
  Nodes.filter(({ Because }) => Because.length > 0);

/** Measures the nodes, and recomputes the layout whenever their size or the available width changes. */
function usePlacement(diagram: Diagram) {
  const frame = useRef<HTMLDivElement>(null);
  const [placement, setPlacement] = useState<Placement>();
  useLayoutEffect(() => {
    const element = frame.current;
    if (element === null) return;
    const boxes = [...element.querySelectorAll<HTMLElement>('.node')];
    const update = () => {
      const heights = new Map(diagram.Nodes.map(({ Id }, i) => [Id, boxes[i]?.offsetHeight ?? 0]));
      setPlacement(place(diagram, heights, element.clientWidth));
    };
    const observer = new ResizeObserver(update);
    for (const each of [element, ...boxes]) observer.observe(each);
    update();
    return () => observer.disconnect();
  }, [diagram]);
  return { frame, placement };
}

interface DiagramProps {
  readonly diagram: Diagram;
  readonly tone: Tone;
}

/** Draws one path from an actor to the data. `Steps` is its text alternative. */
export function PathDiagram({ diagram, tone }: DiagramProps) {
  const { frame, placement } = usePlacement(diagram);
  const { width = 0, height = 0, scale = 1 } = placement ?? {};
  const steps = stepsOf(diagram);
  const label = `${diagram.Answer}: ${diagram.Nodes.map(({ Label }) => Label).join('; ')}`;
  return (
    <div ref={frame} className={`diagram ${tone}`} role="img" aria-label={label}>
      <div className="canvas" style={{ width: width * scale, height: height * scale }}>
        <div style={{ width, height, scale }}>
          {placement && <Edges placement={placement} isUnknown={diagram.Level === 'not-known'} />}
          {diagram.Nodes.map((node) => {
            const { x = 0, y = 0 } = placement?.corners.get(node.Id) ?? {};
            return (
              <div
                key={node.Id}
                className={`node ${nodeClassesOf(node, diagram)}`}
                style={{ left: x, top: y, width: NODE_WIDTH }}
              >
                <NodeContent node={node} diagram={diagram} number={steps.indexOf(node) + 1} />
              </div>
            );
          })}
        </div>
      </div>
    </div>
  );
}

/**
 * Returns a node's CSS classes. `helper` marks a person whose cooperation the actor needs, and `cut` a step
 * at which the path can be stopped.
 */
function nodeClassesOf({ Kind, IsReached, CutBy }: DiagramNode, { Level }: Diagram): string {
  if (Kind === 'actor' || Kind === 'data') return Kind;
  if (Kind === 'party' && !IsReached && Level === 'only-through') return 'helper';
  return IsReached ? `reached${CutBy ? ' cut' : ''}` : 'unreached';
}

interface NodeProps {
  readonly node: DiagramNode;
  readonly diagram: Diagram;
  /** The node's position in the list of steps, or 0. */
  readonly number: number;
}

function NodeContent({
  node: { Kind, Label, IsReached, CutBy },
  diagram: { Level, Answer },
  number,
}: NodeProps) {
  const { icon, caption } = Kind === 'data' ? { icon: icons[Level], caption: Answer } : kinds[Kind];
  const other = Level === 'only-through' ? 'Must help' : 'Someone else';
  return (
    <>
      <span className="caption">
        <Icon name={icon} size="small" />
        <span>{Kind === 'party' && !IsReached ? other : caption}</span>
        {number > 0 && <span className="number">{number}</span>}
      </span>
      <span className="label">{Label}</span>
      {CutBy && <span className="stop">Stop it here</span>}
    </>
  );
}

function Edges({ placement, isUnknown }: { readonly placement: Placement; readonly isUnknown: boolean }) {
  const id = useId();
  return (
    <svg width={placement.width} height={placement.height} aria-hidden="true">
      {['reached', 'unreached'].map((kind) => (
        <marker
          key={kind}
          id={id + kind}
          className={kind}
          viewBox="0 0 8 8"
          refX="7"
          refY="4"
          markerWidth="4.5"
          markerHeight="4.5"
          orient="auto"
        >
          <path d="M0,0L8,4L0,8z" />
        </marker>
      ))}
      {placement.edges.map(({ from, to, kind, path, middle }) => (
        <g key={`${from} ${to}`} className={`edge ${kind}`}>
          <path d={path} markerEnd={kind === 'barrier' ? undefined : `url(#${id}${kind})`} />
          {kind === 'barrier' && (
            <g transform={`translate(${middle.x},${middle.y})`}>
              <circle r="13" />
              {isUnknown ? <text y="5.5">?</text> : <rect x="-7.5" y="-2" width="15" height="4" rx="1" />}
            </g>
          )}
        </g>
      ))}
    </svg>
  );
}

/**
 * The numbered steps of a diagram, each with the facts that make it possible. The evidence for each fact is
 * shown if `withBasis` is set.
 */
export function Steps({ diagram, withBasis }: { readonly diagram: Diagram; readonly withBasis: boolean }) {
  return (
    <ol className="steps">
      {stepsOf(diagram).map(({ Id, Label, Because, IsReached, CutBy }) => (
        <li key={Id}>
          <strong>{Label}.</strong> {!IsReached && <em>They cannot do this alone. </em>}
          {Because.map(({ Text, Basis }) => (
            <span key={Text}>
              {capitalize(Text)} {withBasis && <span className="basis">({Basis}) </span>}
            </span>
          ))}
          {CutBy && <span className="remedy">Stops this path: {CutBy}.</span>}
        </li>
      ))}
    </ol>
  );
}
