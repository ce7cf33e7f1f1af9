import java.math.BigDecimal;
import java.util.List;
import org.openapitools.client.ApiClient;
import org.openapitools.client.api.DefaultApi;
import org.openapitools.client.model.BatchOperation;
import org.openapitools.client.model.CartChange;
import org.openapitools.client.model.KeyList;
import org.openapitools.client.model.NewReservation;
import org.openapitools.client.model.Renewal;

/** Runs a purchase through the client that openapi-generator generates; see scripts/generators. */
class GeneratedClientTest {
  public static void main(String[] args) throws Exception {
    var client = new ApiClient().setBasePath(System.getenv("TICKETING_URL"));
    client.setBearerToken(System.getenv("TICKETING_CLIENT_TOKEN"));
    var api = new DefaultApi(client);

    expect("held", api.createReservation("visit", new NewReservation().semaphore("door"), null, null, null).getState());
    var cart = api.createReservation("cart", new NewReservation().addKeysItem("seat").leaseSeconds(600), null, null, null);
    var waiter = api.createReservation("next", new NewReservation().addKeysItem("seat").queue(true), null, null, null);
    expect("waiting", waiter.getState());
    expect("held", api.lookupKeys(new KeyList().addKeysItem("seat")).getKeys().get("seat"));
    expect(cart.getToken(), api.renewReservation("cart", null, null).getToken());
    expect(cart.getToken(), api.renewReservation("cart", cart.getSerial(), new Renewal().leaseSeconds(900)).getToken());
    expect("[other]", api.changeReservation("cart", new CartChange().addKeysItem("other"), null).getKeys());
    expect("1", api.getSemaphore("door").getInside());
    api.deleteReservation("cart", cart.getSerial());
    expect("held", api.waitForReservation("next", waiter.getSerial(), BigDecimal.TEN, null).getState());
    var results = api.runBatch(List.of(
        new BatchOperation().op(BatchOperation.OpEnum.CREATE).id("late").addKeysItem("seat"),
        new BatchOperation().op(BatchOperation.OpEnum.WAIT).id("visit"),
        new BatchOperation().op(BatchOperation.OpEnum.DELETE).id("next").serial(waiter.getSerial())));
    expect("held", results.get(1).getState());
    expect("released", results.get(2).getEnded());
    api.deleteReservation("late", null);
    api.deleteReservation("visit", null);
  }

  static void expect(String want, Object got) {
    if (!want.equals(String.valueOf(got))) {
      throw new AssertionError("got " + got + ", want " + want);
    }
  }
}
