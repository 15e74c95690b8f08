<script setup>
// These pass through the recipe's middleware and reach a route, and neither may start a node during the build.
if (import.meta.prerender) await Promise.allSettled([$fetch("/readyz"), $fetch("/api/visits")]);
</script>

<template>
  <h1>About the shop</h1>
</template>
