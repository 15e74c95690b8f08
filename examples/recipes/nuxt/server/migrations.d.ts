declare module "#migrations" {
  const scripts: string[];
  export default scripts;
}
