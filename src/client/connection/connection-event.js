export {};
//# sourceMappingURL=connection-event.js.map