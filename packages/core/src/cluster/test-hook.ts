import type { Intercept } from '../engine/world.js';

/** The option with which `@tserf/core/testing` gets between a node and its network. */
export const testHook = Symbol.for('tserf.testHook');

export interface TestHookOption<Node = never> {
  readonly [testHook]?: {
    readonly intercept: Intercept;
    /** Called once the node's ports are open. */
    started(node: Node): void;
  };
}
