/**
 * Runs clusters with faults in virtual time. Start with `simulate`.
 *
 * @experimental
 * @module
 */

export { RandomSource } from './determinism/random-source.js';
export type { Spread, Traffic } from './forecast/forecast.js';
export { type Forecast, forecast, type Phase, type Plan } from './forecast/forecast.js';
export { ForecastMemoryError, runForecast } from './forecast/run-forecast.js';
export type { Rule, Violation } from './invariants/violation.js';
export {
  healthyNetwork,
  type NetworkCounters,
  type NetworkModel,
  type Nodes,
} from './network/network.js';
export { simulate } from './run/simulation.js';
export { randomScenario } from './scenario/random-scenario.js';
export type {
  Delivery,
  KeyOutcome,
  Observation,
  QueryOutcome,
  Result,
  Verdict,
} from './scenario/result.js';
export { describeFailure, replayCommand } from './scenario/result.js';
export { type Fault, nodeNames, type Scenario, type Step } from './scenario/scenario.js';
