// @module-tag nightly
import { testScripts } from './test-scripts.ts';

testScripts('one-server');
