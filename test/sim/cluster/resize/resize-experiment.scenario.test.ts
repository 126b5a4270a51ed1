import { testScenarios } from '../../golden.testkit.js';
import { resizeExperiment } from './resize-experiment.js';

testScenarios(resizeExperiment, 'cluster/resize/scenarios');
