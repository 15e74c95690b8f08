import { memoryToDiskScenarios } from "./memory-to-disk-kit.ts";

memoryToDiskScenarios("this build", {});
