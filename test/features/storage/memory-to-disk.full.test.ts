// It needs the git history.
import { latestRelease } from "../../compat/builds/builds.ts";
import { memoryToDiskScenarios } from "./memory-to-disk-kit.ts";

memoryToDiskScenarios("the last release", { create: (await latestRelease()).createNode });
