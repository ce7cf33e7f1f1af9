package org.springframework.web.context.request.async;

/** Stands in for Spring MVC's class, which the client knows only by its name. */
public class DeferredResult {}
