export {
  type OpenTelemetryMeter,
  type OpenTelemetryMetricsOptions,
  openTelemetryMetrics,
} from './open-telemetry.js';
export {
  type OpenTelemetryTracer,
  type OpenTelemetryTracingOptions,
  openTelemetryTracing,
} from './open-telemetry-spans.js';
export { type PrometheusMetricsOptions, type PrometheusRegister, prometheusMetrics } from './prometheus.js';
export type { MetricsOptions } from './reported-caches.js';
