import type { FastifyError, FastifyReply, FastifyRequest } from "fastify";
import { MosaikError } from "mosaik";

/** Responds with 503 only if it is safe to repeat the request. Drizzle's messages contain SQL, so they go only to the log. */
export function handleError(error: FastifyError, request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const { statusCode = 500, message } = error;
  if (statusCode < 500) return reply.code(statusCode).send({ message }); // invalid input, or the rate limit
  request.log.error(error);

  // Drizzle wraps the error of a statement, but not that of a commit.
  const cause = MosaikError.is(error) ? error : error.cause;
  if (MosaikError.is(cause)) {
    if (cause.outcome === "unknown" || cause.outcome === "applied")
      return reply.code(500).send({ message: "This may have worked. Check your orders before you try again." });
    // A statement that SQLite has rejected would only fail again.
    const isBug = MosaikError.is(cause, "command-rejected") && cause.details.reason !== "conflict";
    if (!isBug) return reply.code(503).send({ message: "Nothing was changed. Please try again." });
  }
  return reply.code(500).send({ message: "Something went wrong." });
}
