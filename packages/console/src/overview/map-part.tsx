import type { ComponentChildren, VNode } from 'preact';

interface MapPartProps {
  /** The element's CSS classes. */
  readonly className: string;
  readonly title: string;
  /** If set, the element acts as a button. */
  readonly action: { readonly name: string; readonly run: () => void } | undefined;
  readonly children: ComponentChildren;
}

/** A link or a region on the map. */
export function MapPart({ className, title, action, children }: MapPartProps): VNode {
  if (!action)
    return (
      <g class={className}>
        <title>{title}</title>
        {children}
      </g>
    );
  return (
    // biome-ignore lint/a11y/useSemanticElements: SVG has no buttons
    <g
      class={`${className} active`}
      role="button"
      tabindex={0}
      aria-label={action.name}
      onClick={action.run}
      onKeyDown={(event) => {
        if (event.key !== 'Enter' && event.key !== ' ') return;
        event.preventDefault();
        action.run();
      }}
    >
      <title>{action.name}</title>
      {children}
    </g>
  );
}
