/**
 * Colors and full-screen views.
 *
 * @experimental
 * @module
 */

export { alignCells, type Cell, joinCells } from '../output/cells.js';
export { choosePaint, colors, noColors, type Paint, paintStatus } from './paint.js';
export { type ProgressBar, progressBar } from './progress-bar.js';
export { openScreen, type Screen, type ScreenSize } from './screen.js';
export { type View, watch } from './watch.js';
